# Sourced by run: what is particular to Symfony. The functions run in an application's folder.
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # it shares its variables with run

console=(php bin/console)
worker=("${console[@]}" messenger:consume async --sleep=0.2)
export REDISLOCK_DSN="redislock://127.0.0.1:$TEST_REDIS_PORT?timeout=20"

create_application() { :; }
create_tables() { "${console[@]}" messenger:setup-transports; }
add_configuration() { :; }
remove_configuration() { :; }

create_fence_table() {
	php -r 'require "vendor/autoload.php"; RedisLock\Pdo\Schema::create(new PDO(getenv("REDISLOCK_PGSQL_DSN")));'
}

has_requeued_job() { [ "$(sql "SELECT count(*) FROM messenger_messages WHERE body LIKE '%RedeliveryStamp%'")" -gt 0 ]; }
is_drained() { [ "$(sql 'SELECT count(*) FROM messenger_messages')" -eq 0 ]; }

before_update() { :; }
after_update() { :; }

check_upgrade() { :; }
