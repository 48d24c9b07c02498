# Sourced by bench/pages: its two applications, set up as in production. Each function works in the current folder.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2016,SC2028 # root and work come from bench/pages, and the quoted text is PHP

composer_here() { composer_in "$PWD" "$work/composer.log" "$@" --no-plugins --no-scripts; }

require_packages() { composer_here require --no-audit --update-no-dev "$@"; }

# add_package NAME: from this checkout.
add_package() {
	composer_here config repositories.redislock path "$root/integrations/*"
	require_packages "redislock/$1:@dev" redislock/pdo:@dev redislock/cli:@dev
}

sql() { php -r '(new PDO("sqlite:main.db"))->exec($argv[1]);' "$1"; }

create_laravel() {
	composer_here create-project --no-install laravel/laravel:^12 .
	php -r '$package = json_decode(file_get_contents("composer.json"));
		unset($package->{"require-dev"});
		file_put_contents("composer.json", json_encode($package));'
	require_packages laravel/framework:^12
	printf '%s\n' APP_ENV=production APP_DEBUG=false "APP_KEY=base64:$(head -c 32 /dev/zero | base64)" DB_CONNECTION=sqlite "DB_DATABASE=$PWD/main.db" \
		SESSION_DRIVER=array CACHE_STORE=redis "REDIS_HOST=$TEST_REDIS_SOCKET" REDIS_PORT=0 >.env
	sql 'CREATE TABLE customers (id INTEGER PRIMARY KEY, owes INT); INSERT INTO customers VALUES (7, 42);
		CREATE TABLE jobs (id INTEGER PRIMARY KEY, queue, payload, attempts, reserved_at, available_at, created_at)'
	echo '<?php namespace App\Models; class Customer extends \Illuminate\Database\Eloquent\Model {}' >app/Models/Customer.php
	echo '<?php namespace App; class Note implements \Illuminate\Contracts\Queue\ShouldQueue { use \Illuminate\Foundation\Queue\Queueable; }' >app/Note.php
	local number
	for number in {1..10}; do
		echo "<?php namespace App\\Models; class Customer$number extends Customer { protected \$table = 'customers'; }" \
			>"app/Models/Customer$number.php"
		echo "<li>{{ App\\Models\\Customer$number::find(7)->id }}</li>" >"resources/views/customer$number.blade.php"
	done
	cat >app/Page.php <<'PHP'
<?php
namespace App;
class Page
{
	public function query() { return 'owes ' . Models\Customer::find(7)->owes; }
	public function views() { return implode(array_map(fn ($n) => view("customer$n")->render(), range(1, 10))) . 'owes 42'; }
	public function cache() { cache()->get('greeting'); return $this->query(); }
	public function dispatch() { Note::dispatch(); return $this->query(); }
}
PHP
	echo '<?php foreach (["query", "cache", "dispatch", "views"] as $page) Route::get("/$page", [App\Page::class, $page]);' >routes/web.php
	optimize_laravel
}

install_in_laravel() {
	add_package laravel
	sed -i "s/'driver' => 'redis'/'driver' => 'redislock'/" config/cache.php
	optimize_laravel
	grep -q RedisLockServiceProvider bootstrap/cache/services.php || die 'Laravel has not found the package'
}

optimize_laravel() {
	rm -f bootstrap/cache/*.php
	composer_here dump-autoload --optimize --no-dev
	php artisan optimize -q
}

create_symfony() {
	mkdir -p config/packages public src/{Controller,Entity,Message,MessageHandler}
	echo '{"autoload": {"psr-4": {"App\\": "src/"}}, "config": {"lock": true}}' >composer.json
	require_packages symfony/{framework-bundle,console,messenger,doctrine-messenger,yaml}:^7.3 doctrine/orm doctrine/doctrine-bundle:^2
	sql 'CREATE TABLE customer (id INTEGER PRIMARY KEY, owes INT); INSERT INTO customer VALUES (7, 42);
		CREATE TABLE messenger_messages (id INTEGER PRIMARY KEY, body, headers, queue_name, created_at, available_at, delivered_at)'
	echo '<?php namespace App; class Kernel extends \Symfony\Component\HttpKernel\Kernel { use \Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait; }' >src/Kernel.php
	cat >config/bundles.php <<'PHP'
<?php return [
	Symfony\Bundle\FrameworkBundle\FrameworkBundle::class => ['all' => true],
	Doctrine\Bundle\DoctrineBundle\DoctrineBundle::class => ['all' => true],
];
PHP
	cat >src/Entity/Customer.php <<'PHP'
<?php
namespace App\Entity;
use Doctrine\ORM\Mapping as ORM;
#[ORM\Entity]
class Customer
{
	#[ORM\Id, ORM\Column] public int $id;
	#[ORM\Column] public int $owes;
}
PHP
	cat >src/Controller/Page.php <<'PHP'
<?php
namespace App\Controller;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\Messenger\MessageBusInterface;
#[\Symfony\Component\HttpKernel\Attribute\AsController]
class Page
{
	public function __construct(private \Doctrine\ORM\EntityManagerInterface $entities) {}
	public function query() { return new Response('owes ' . $this->entities->find(\App\Entity\Customer::class, 7)->owes); }
	public function dispatch(MessageBusInterface $bus) { $bus->dispatch(new \App\Message\Note()); return $this->query(); }
}
PHP
	echo '<?php namespace App\Message; class Note {}' >src/Message/Note.php
	echo '<?php namespace App\Message; class Bill { public int $customer = 7; }' >src/Message/Bill.php
	echo '<?php namespace App\MessageHandler; #[\Symfony\Component\Messenger\Attribute\AsMessageHandler]
		class BillHandler { public function __invoke(\App\Message\Bill $bill): void {} }' >src/MessageHandler/BillHandler.php
	cat >public/index.php <<'PHP'
<?php
require __DIR__ . '/../vendor/autoload.php';
$_ENV['REDISLOCK_DSN'] = 'redislock+unix://' . dirname(__DIR__, 2) . '/redis.sock';
$kernel = new App\Kernel('prod', false);
if (PHP_SAPI === 'cli') {
	exit((new Symfony\Bundle\FrameworkBundle\Console\Application($kernel))->run());
}
$request = Symfony\Component\HttpFoundation\Request::createFromGlobals();
$kernel->terminate($request, $kernel->handle($request)->send());
PHP
	for page in query dispatch; do echo "$page: { path: /$page, controller: 'App\Controller\Page::$page' }"; done >config/routes.yaml
	cat >config/services.yaml <<'YAML'
services:
    App\: { resource: ../src/, autowire: true, autoconfigure: true }
framework:
    secret: none
    messenger:
        failure_transport: failed
        transports: { async: 'doctrine://default?auto_setup=0', failed: 'doctrine://default?queue_name=failed' }
        routing: { 'App\Message\*': async }
doctrine:
    dbal: { driver: pdo_sqlite, path: '%kernel.project_dir%/main.db' }
    orm:
        controller_resolver: { auto_mapping: false }
        mappings: { App: { type: attribute, dir: '%kernel.project_dir%/src/Entity', prefix: App\Entity, is_bundle: false } }
YAML
	optimize_symfony
}

install_in_symfony() {
	add_package symfony
	sed -i 's/^];/RedisLock\\Symfony\\RedisLockSymfonyBundle::class => ["all" => true]];/' config/bundles.php
	sed -i 's/class Bill/#[\\RedisLock\\Symfony\\Messenger\\Locked("customer:{customer}")] &/' src/Message/Bill.php
	cat >config/packages/redislock.yaml <<'YAML'
redislock:
    dsn: '%env(REDISLOCK_DSN)%'
framework:
    lock: redislock
YAML
	optimize_symfony
}

optimize_symfony() {
	rm -rf var
	composer_here dump-autoload --optimize --no-dev
	php public/index.php cache:warmup -q
}
