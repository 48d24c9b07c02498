<?php
/* A Symfony application. Each configuration in the query has a container of its own. */
declare(strict_types=1);

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Doctrine\ORM\Tools\SchemaTool;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpFoundation\Session\Storage\Handler\PdoSessionHandler;
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;

require getenv('TEST_SYMFONY') . '/vendor/autoload.php';
require __DIR__ . '/action.php';

final class Shop extends Kernel
{
	use MicroKernelTrait;

	public function registerBundles(): iterable
	{
		yield new FrameworkBundle();
		yield new RedisLock\Symfony\RedisLockSymfonyBundle();
		if (isset(json_decode($_GET['config'])->doctrine)) {
			yield new DoctrineBundle();
		}
	}

	public function getProjectDir(): string
	{
		return (string) getenv('SITE');
	}

	public function page(Request $request): Response
	{
		if ($request->query->has('schema')) {
			$schemaTool = new SchemaTool($this->container->get('doctrine')->getManager());
			return new Response(implode("\n", $schemaTool->getCreateSchemaSql([])));
		}
		$session = $request->getSession();
		$session->start();
		run_steps([
			'add' => static fn () => $session->set('n', $session->get('n', 0) + 1),
			'login' => static fn () => $session->migrate(true),
			'logout' => $session->invalidate(...),
		]);
		return new Response((string) $session->get('n', 0));
	}

	protected function configureContainer(ContainerConfigurator $container): void
	{
		$container->extension('framework', ['secret' => 'test', 'http_method_override' => false]);
		$container->services()->set('pdo_sessions', PdoSessionHandler::class)->args(['sqlite:%kernel.project_dir%/db']);
		foreach (json_decode($_GET['config'], true) as $name => $config) {
			$container->extension($name, $config);
		}
	}

	protected function configureRoutes(RoutingConfigurator $routes): void
	{
		$routes->add('page', '/')->controller('kernel::page');
	}
}

try {
	$kernel = new Shop('env' . md5($_GET['config']), false);
	$response = $kernel->handle($request = Request::createFromGlobals(), catch: isset($_GET['error-page']));
	$kernel->terminate($request, $response->send());
} catch (Exception $thrown) {
	echo $thrown::class, ': ', $thrown->getMessage();
}
