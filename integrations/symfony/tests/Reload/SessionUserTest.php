<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Reload;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use PDO;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Schema;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\Login\Entity\Counts;
use RedisLock\Symfony\Tests\Fence\Login\Entity\Member;
use RedisLock\Symfony\Tests\Fence\Login\Entity\StampedMember;
use RedisLock\Symfony\Tests\Fence\Login\Kernel;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\Security\Core\Exception\AuthenticationException;

/**
 * Whether Symfony's firewall accepts a session after one of its requests has reloaded the user. One kernel serves all
 * requests of a test, as in a long-running runtime.
 */
#[Group('fence')]
final class SessionUserTest extends TestCase
{
	private Kernel $kernel;

	private PDO $other;

	/** @var array<string, string|null> */
	private array $cookies = [];

	protected function tearDown(): void
	{
		Work::$closures = [];
		$this->kernel->shutdown();
		unset($this->kernel, $this->other);
	}

	#[TestWith(['plain', "password = 'new'"])]
	#[TestWith(['plain', 'credits = -1'])]
	#[TestWith(['stamped', "password = 'new', stamp = 1"])]
	#[TestWith(['stamped', 'stamp = 1'])]
	#[TestWith(['plain', "password = 'new', credits = 5, version = 2"])]
	#[TestWith(['stamped', 'stamp = 1, version = 2'])]
	public function testAChangeForWhichSymfonyLogsOut(string $kind, string $change): void
	{
		$this->start($kind);
		$this->assertLoggedOut(fn () => $this->runAfter($change, $this->mustNotRun(...)));
	}

	#[TestWith(['plain', 'credits = 5'])]
	#[TestWith(['stamped', "password = 'new'"])]
	#[TestWith(['stamped', 'password = NULL'])]
	#[TestWith(['stamped', 'credits = -1'])]
	public function testAChangeThatSymfonyAccepts(string $kind, string $change): void
	{
		$this->start($kind);
		$this->assertNextUser('ann', fn (Member $ann) =>
			$this->runAfter($change, static fn () => $ann->counts = new Counts($ann->counts->stamp, 9)));
	}

	public function testANewerVersionThatNothingNamesIsLeftToDoctrine(): void
	{
		$this->start();
		$this->assertNextUser('ann', function (Member $ann): void {
			$credits = $ann->counts->credits;
			$this->runAfter('credits = 5, version = 2');
			$this->assertSame($credits, $ann->counts->credits);
		});
	}

	#[Group('since-symfony-7')]
	public function testAChecksumOfThePassword(): void
	{
		$this->start('hashed');
		$this->assertNextUser('ann', fn () => $this->runAfter('credits = 5'));
		$this->assertLoggedOut(fn () => $this->runAfter("password = 'new'"));
	}

	public function testADeletedUser(): void
	{
		$this->start();
		$this->assertLoggedOut(function (): void {
			$this->other->exec('DELETE FROM members');
			$this->runAfter('credits = 5', $this->mustNotRun(...));
		});
	}

	public function testASynchronousMessage(): void
	{
		$this->start();
		$this->assertLoggedOut(function (): void {
			$this->other->exec("UPDATE members SET password = 'new'");
			$this->service('messenger.default_bus')->dispatch(new Work($this->mustNotRun(...)), [Shop::stamp()]);
		});
	}

	public function testAControllerThatCatchesTheException(): void
	{
		$this->start('stamped');
		$this->assertNextUser(null, function (): void {
			try {
				$this->runAfter('stamp = 1', $this->mustNotRun(...));
			} catch (AuthenticationException) {
				// The session must end all the same.
			}
		});
	}

	public function testAConflictDoesNotHideTheChange(): void
	{
		$this->start('stamped');
		$this->assertLoggedOut(fn (Member $ann) =>
			[$ann->password = 'mine', $this->runAfter("password = 'new', stamp = 1", $this->mustNotRun(...))]);
	}

	public function testASubRequest(): void
	{
		$this->start();
		$controller = fn () => new Response($this->runAfter("password = 'new'", $this->mustNotRun(...)));
		$request = new Request(attributes: ['_controller' => $controller]);
		$this->assertLoggedOut(fn () => $this->kernel->handle($request, Kernel::SUB_REQUEST, false));
	}

	#[TestWith(['kernel.controller', 0, 302])]
	#[TestWith(['kernel.response', 1, 302])]
	#[TestWith(['kernel.response', -5, 302])]
	#[TestWith(['kernel.terminate', 0, 200])]
	public function testAReloadInAListener(string $event, int $priority, int $status): void
	{
		$this->start();
		$listener = fn () => [$this->user(), $this->runAfter("password = 'new'")];
		$this->service('event_dispatcher')->addListener($event, $listener, $priority);
		$this->request($this->user(...), status: $status);
		$this->assertNull($this->nextUser());
	}

	public function testARememberedUser(): void
	{
		$this->start('stamped');
		$this->cookies = ['REMEMBERME' => $this->cookies['REMEMBERME']];
		$this->assertLoggedOut(fn () => $this->runAfter('stamp = 1'));
	}

	public function testAUserThatIsAProxy(): void
	{
		$this->start();
		$this->assertLoggedOut(function (): void {
			$proxy = $this->entities()->getReference(StampedMember::class, 'bob');
			$this->assertTrue($this->entities()->getUnitOfWork()->isUninitializedObject($proxy));
			$this->service('security')->login($proxy, 'form_login');
			$this->assertSame('old', $proxy->password);
			$this->runAfter("password = 'new', stamp = 1", name: 'bob');
		});
	}

	#[TestWith(['ann'])]
	#[TestWith(['bob'])]
	public function testBothUsersOfAnImpersonation(string $name): void
	{
		$this->start();
		unset($this->cookies['REMEMBERME']);
		$this->request(request: Request::create('/?_switch_user=bob'), status: 302);
		$this->assertNextUser('bob', fn () => $this->runAfter('credits = 5', name: $name));
		$this->assertLoggedOut(fn () => $this->runAfter("password = 'new', stamp = 1", name: $name));
	}

	public function testTheNextSessionOfTheKernelStartsAfresh(): void
	{
		$this->start();
		$this->assertLoggedOut(fn () => $this->runAfter("password = 'new'"));
		$this->logIn('new');
		$this->assertNextUser('ann', fn () => $this->runAfter('credits = 5'));
		$this->assertLoggedOut(fn () => $this->runAfter("password = 'newer'"));
	}

	public function testTheirOwnPasswordBeforeInsideAndAfterTheLock(): void
	{
		$this->start();
		$this->assertNextUser('ann', fn (Member $ann) => [$ann->password = 'a', $this->runAfter('credits = 1')]);
		$this->assertNextUser('ann', fn (Member $ann) =>
			$this->runAfter('credits = 2', static fn () => $ann->password = 'b'));
		$this->assertNextUser('ann', fn (Member $ann) =>
			[$this->runAfter('credits = 3'), $ann->password = 'c', $this->entities()->flush()]);
	}

	public function testTheirOwnPasswordWithSqlAndRefresh(): void
	{
		$this->start();
		$this->assertNextUser('ann', function (Member $ann): void {
			$this->entities()->getConnection()->executeStatement("UPDATE members SET password = 'mine'");
			$this->entities()->refresh($ann);
			$this->runAfter('credits = 5');
		});
	}

	#[TestWith(['/'])]
	#[TestWith(['http://ann:old@localhost/api'])]
	public function testALazyOrStatelessFirewallStartsNoSession(string $url): void
	{
		$this->start();
		$request = Request::create($url);
		$load = fn () => $this->entities()->find(Member::class, 'ann');
		$this->request(fn () => [$load(), $this->runAfter("password = 'new'")], $request);
		$this->assertFalse($request->hasSession(skipIfUninitialized: true));
		$this->assertNull($this->nextUser());
	}

	private function start(string $kind = 'plain'): void
	{
		$this->kernel = new Kernel('login', false);
		$this->other = new PDO("sqlite:{$this->kernel->getProjectDir()}/members.sqlite");
		$this->other->exec("PRAGMA journal_mode = WAL;
			DROP TABLE IF EXISTS redislock_fences;
			DROP TABLE IF EXISTS members;
			CREATE TABLE members (name TEXT PRIMARY KEY, kind TEXT, password TEXT, stamp INT, credits INT, version INT);
			INSERT INTO members VALUES ('ann', '$kind', 'old', 0, 0, 1), ('bob', 'stamped', 'old', 0, 0, 1)");
		Schema::create($this->other);
		$this->logIn('old');
	}

	private function logIn(string $password): void
	{
		$form = ['_username' => 'ann', '_password' => $password];
		$this->request(request: Request::create('/login_check', 'POST', $form), status: 302);
		$this->assertSame('ann', $this->nextUser());
	}

	/** The previous holder sets these columns, and then the callback gets the lock. */
	private function runAfter(string $change, ?Closure $work = null, string $name = 'ann'): mixed
	{
		if (str_contains($change, 'version')) {
			$class = $this->entities()->getClassMetadata($this->user()::class);
			[$class->isVersioned, $class->versionField] = [true, 'version'];
		}
		$this->other->exec("UPDATE members SET $change WHERE name = '$name'");
		return $this->service('fenced')->run('member', $work ?? static fn () => null);
	}

	/** @param Closure(Member): mixed $controller */
	private function assertNextUser(?string $name, Closure $controller): void
	{
		$this->request(fn () => $controller($this->user() ?? $this->fail('Nobody is logged in.')));
		if ($name !== null) {
			// Drop the cookie, because it would hide the end of the session with a new login.
			unset($this->cookies['REMEMBERME']);
		}
		$this->assertSame($name, $this->nextUser());
	}

	/** The firewall answers with a redirect to the login, and the remember-me cookie does not help either. */
	private function assertLoggedOut(Closure $controller): void
	{
		$this->request(fn () => $controller($this->user() ?? $this->fail('Nobody is logged in.')), status: 302);
		$this->assertNull($this->nextUser());
	}

	private function mustNotRun(): never
	{
		$this->fail('The callback has run.');
	}

	private function nextUser(): ?string
	{
		return $this->request(fn () => $this->user()?->name);
	}

	private function request(?Closure $controller = null, ?Request $request = null, int $status = 200): mixed
	{
		$request ??= Request::create('/');
		$request->cookies->add(array_filter($this->cookies));
		$request->attributes->set('_controller', static function () use ($controller, &$result): Response {
			$result = $controller();
			return new Response();
		});
		$response = $this->kernel->handle($request, catch: $status !== 200);
		$this->kernel->terminate($request, $response);
		$this->assertSame($status, $response->getStatusCode());
		foreach ($response->headers->getCookies() as $cookie) {
			$this->cookies[$cookie->getName()] = $cookie->getValue();
		}
		return $result;
	}

	private function user(): ?Member
	{
		return $this->service('security')->getUser();
	}

	private function entities(): EntityManagerInterface
	{
		return $this->service('doctrine')->getManager();
	}

	private function service(string $id): object
	{
		return $this->kernel->getContainer()->get('test.service_container')->get($id);
	}
}
