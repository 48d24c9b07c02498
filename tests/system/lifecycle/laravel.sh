# Sourced by run: what is particular to Laravel. The functions run in an application's folder.
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # it shares its variables with run

console=(php artisan)
worker=("${console[@]}" queue:work --sleep=0.2)
export REDIS_CLIENT=predis REDIS_HOST=127.0.0.1 REDIS_PORT=$TEST_REDIS_PORT REDIS_PREFIX=app: CACHE_PREFIX=''
export CACHE_STORE=redis QUEUE_CONNECTION=redis LOG_CHANNEL=stderr LOG_LEVEL=warning
export DB_CONNECTION=pgsql DB_HOST=$PGHOST DB_DATABASE=$PGDATABASE DB_USERNAME=$PGUSER

create_application() {
	composer create-project --no-install --no-scripts laravel/laravel .
	composer require --no-update predis/predis
}

create_tables() { php artisan migrate --force; }
add_configuration() { sed -i "s/'driver' => 'redis'/'driver' => 'redislock'/" config/cache.php; }
remove_configuration() { sed -i "s/'driver' => 'redislock'/'driver' => 'redis'/" config/cache.php; }

create_fence_table() {
	php artisan vendor:publish --tag=redislock-migrations
	php artisan migrate --force
}

has_requeued_job() {
	[[ $(redis ZRANGE app:queues:default:delayed 0 -1; redis LRANGE app:queues:default 0 -1) == *redislock_parked* ]]
}

is_drained() { [ "$(redis EXISTS app:queues:default{,:delayed,:reserved})" -eq 0 ]; }

# A unique job stays queued during each update. The new code must drop its duplicate, and release its lock.
before_update() { php artisan app:unique $((++jobs)); }

after_update() {
	php artisan app:unique 0
	php artisan queue:work --queue=unique --stop-when-empty --sleep=0
	[ -z "$(redis KEYS '*laravel_unique_job*' | grep -v :redislock: || true)" ] || die "a unique job left its lock"
}

task_has_ended() { [ "$(redis EXISTS app:task)" -eq 0 ]; }

# A scheduled task keeps its lock when its release folder is deleted, also if PHP prints a start-up warning.
check_upgrade() {
	local scheduler owner lease=5
	cp -a "$work/repository" "$work/deleted"
	cd "$work/deleted" || return
	composer install
	mkdir "$work/warning"
	printf '%s\n' display_errors=1 display_startup_errors=1 extension=absent >"$work/warning/warning.ini"
	PHP_INI_SCAN_DIR+=:$work/warning REDISLOCK_TASK_LEASE=$lease TASK_FILE=$work/task php artisan schedule:run &
	scheduler=$!
	wait_until test -e "$work/task"
	owner=$(redis GET app:task)
	cd "$work" || return
	rm -rf deleted
	# The scheduler renews too, so only its pause shows that the sidecar does.
	kill -STOP $scheduler
	sleep $((2 * lease))
	[[ -n $owner && $(redis GET app:task) == "$owner" ]] || die "the task lost its lock"
	[ "$(redis TTL app:task)" -le $lease ] || die "task_lease was ignored"
	kill -CONT $scheduler
	rm task
	# Laravel itself cannot go on without its classes.
	wait $scheduler || true
	wait_until task_has_ended
}
