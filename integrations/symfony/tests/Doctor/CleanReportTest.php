<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Doctor;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use PDO;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Schema;
use RedisLock\Symfony\Doctor\Findings;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\HttpKernel\Kernel;

/** The bundle's own checks have nothing to say about an application that follows a guide. */
#[Group('with-the-extension')]
final class CleanReportTest extends TestCase
{
	/** The first follows docs/symfony/README.md, and the second only lock-component.md. */
	#[TestWith([true, true, []])]
	#[TestWith([false, false, []])]
	#[TestWith([true, false, ['fence-table-missing']])]
	public function testOnlyAnApplicationThatLacksItsTableHasAFinding(bool $fences, bool $hasTable, array $ids): void
	{
		$folder = Folder::make('clean-report');
		if ($hasTable) {
			Schema::create(new PDO("sqlite:$folder/main.db"));
		}
		$kernel = new class ($folder, $fences) extends Kernel {
			public function __construct(private readonly string $folder, private readonly bool $fences)
			{
				parent::__construct('prod', false);
			}

			public function getProjectDir(): string
			{
				return $this->folder;
			}

			public function registerBundles(): iterable
			{
				return [new FrameworkBundle(), new DoctrineBundle(), new RedisLockSymfonyBundle()];
			}

			public function registerContainerConfiguration(LoaderInterface $loader): void
			{
				$loader->load(function (ContainerBuilder $container): void {
					$container->loadFromExtension('framework', [
						'secret' => 'test',
						'lock' => 'redislock',
						'semaphore' => false,
						'messenger' => ['failure_transport' => 'failed', 'transports' => [
							'async' => 'doctrine://default',
							'failed' => 'doctrine://default?queue_name=failed',
						]],
					]);
					$database = ['driver' => 'pdo_sqlite', 'path' => "$this->folder/main.db"];
					$container->loadFromExtension('doctrine', ['dbal' => $database]);
					$container->loadFromExtension('redislock', ['dsn' => Redis::shared()->dsn]);
					$container->setAlias('findings', Findings::class)->setPublic(true);
					if ($this->fences) {
						$container->setAlias('fenced', Fenced::class)->setPublic(true);
					}
				});
			}

			protected function getContainerClass(): string
			{
				return 'CleanReportContainer';
			}
		};
		$kernel->boot();
		$this->assertSame($ids, array_column($kernel->getContainer()->get('findings')->all(), 'id'));
	}
}
