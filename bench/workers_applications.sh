# Sourced by bench/workers: turns the applications of pages_applications.sh into workers on PostgreSQL. Each function
# works in the current folder. queue_in_* also sets the array worker to the arguments of PHP that run the queued jobs.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2016,SC2034 # root, work and worker belong to bench/workers, and the quoted text is PHP

postgres() {
	php -r '$pdo = new PDO(getenv("REDISLOCK_PGSQL_DSN"), options: [PDO::ATTR_EMULATE_PREPARES => true]);
		echo $pdo->query($argv[1])->fetch(PDO::FETCH_NUM)[0] ?? "";' "$1"
}

# setting NAME: a part of the database's DSN.
setting() { sed -E "s/.*[:;]$1=([^;]*).*/\1/" <<<"$REDISLOCK_PGSQL_DSN"; }

create_tables() {
	php -r 'spl_autoload_register(fn ($class) => require $argv[1] . strtr(substr($class, strlen("RedisLock.Pdo")), "\\", "/") . ".php");
		RedisLock\Pdo\Schema::create(new PDO(getenv("REDISLOCK_PGSQL_DSN")));' "$root/integrations/pdo/src"
	postgres 'CREATE TABLE customer (id INT PRIMARY KEY, owes INT); INSERT INTO customer VALUES (7, 0);
		CREATE TABLE jobs (id BIGSERIAL PRIMARY KEY, queue TEXT, payload TEXT, attempts INT, reserved_at INT,
			available_at INT, created_at INT)'
}

create_laravel_worker() {
	create_laravel
	sed -i '/^DB_/d' .env
	printf '%s\n' DB_CONNECTION=pgsql "DB_HOST=$(setting host)" "DB_DATABASE=$(setting dbname)" "DB_USERNAME=$(setting user)" >>.env
	cat >app/Bill.php <<'PHP'
<?php
namespace App;
use Illuminate\Support\Facades\DB;
class Bill implements \Illuminate\Contracts\Queue\ShouldQueue
{
	use \Illuminate\Foundation\Queue\Queueable;
	public function middleware() { return [(new \Illuminate\Queue\Middleware\WithoutOverlapping(7))->expireAfter(300)]; }
	public function handle()
	{
		$owes = DB::table('customer')->where('id', 7)->first()->owes;
		DB::table('customer')->where('id', 7)->update(['owes' => $owes + 1]);
	}
}
PHP
	echo '<?php Artisan::command("bill {queue} {count}", function ($queue, $count) {
		Queue::connection($queue)->bulk(array_fill(0, $count, new App\Bill())); });' >routes/console.php
	optimize_laravel
}

fence_laravel_worker() {
	sed -i 's/Illuminate.Queue.Middleware.WithoutOverlapping/RedisLock\\Laravel\\Fenced/' app/Bill.php
	install_in_laravel
}

queue_in_laravel() {
	php artisan bill "$1" "$2"
	worker=(artisan queue:work "$1" "--max-jobs=$2" --stop-when-empty)
}

create_symfony_worker() {
	create_symfony
	require_packages symfony/lock:^7.3
	local database
	database="driver: pdo_pgsql, host: '$(setting host)', dbname: $(setting dbname), user: $(setting user)"
	database+=", server_version: '$(postgres 'SHOW server_version')'"
	sed -i -e "s|dbal: .*|dbal: { $database }|" -e 's/?auto_setup=0//' config/services.yaml
	echo "framework: { lock: 'redis://127.0.0.1:$TEST_REDIS_PORT' }" >config/packages/redislock.yaml
	cat >src/MessageHandler/BillHandler.php <<'PHP'
<?php
namespace App\MessageHandler;
#[\Symfony\Component\Messenger\Attribute\AsMessageHandler]
class BillHandler
{
	public function __construct(
		private \Symfony\Component\Lock\LockFactory $locks,
		private \Doctrine\ORM\EntityManagerInterface $entities,
	) {}
	public function __invoke(\App\Message\Bill $bill): void
	{
		$lock = $this->locks->createLock("customer:$bill->customer");
		$lock->acquire(true);
		$this->entities->find(\App\Entity\Customer::class, $bill->customer)->owes++;
		$this->entities->flush();
		$lock->release();
	}
}
PHP
	cat >src/BillCommand.php <<'PHP'
<?php
namespace App;
use Symfony\Component\Console\Attribute\{Argument, AsCommand};
use Symfony\Component\Messenger\MessageBusInterface;
#[AsCommand('bill')]
class BillCommand
{
	public function __construct(private MessageBusInterface $bus) {}
	public function __invoke(#[Argument] string $count): int
	{
		for ($sent = 0; $sent < $count; $sent++) {
			$this->bus->dispatch(new Message\Bill());
		}
		return 0;
	}
}
PHP
	optimize_symfony
}

fence_symfony_worker() {
	sed -i '/\$lock/d' src/MessageHandler/BillHandler.php
	install_in_symfony
}

queue_in_symfony() {
	php public/index.php bill "$2"
	worker=(public/index.php messenger:consume async "--limit=$2" --time-limit=600)
}
