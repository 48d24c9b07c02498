redislock:
    dsn: '%env(REDISLOCK_DSN)%'

# Uncomment this to give Symfony's own LockFactory these locks too. That moves its locks, so if your application
# already uses symfony/lock in production, first read redislock's docs/symfony/lock-component.md.
#framework:
#    lock: redislock
