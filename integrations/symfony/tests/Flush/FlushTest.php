<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Flush;

use Closure;
use Doctrine\ORM\Events;
use LogicException;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Flush\FlushGuard;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\Editing\Author;
use RedisLock\Symfony\Tests\Fence\Editing\Comment;
use RedisLock\Symfony\Tests\Fence\Editing\EditingTestCase;
use RedisLock\Symfony\Tests\Fence\Editing\Fields;
use RedisLock\Symfony\Tests\Fence\Editing\Post;
use RedisLock\Symfony\Tests\Fence\Editing\PostController;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Form\FormError;
use Symfony\Component\Form\FormEvents;
use Symfony\Component\Form\FormInterface;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\Validator\Constraints as Assert;
use Symfony\Component\Validator\ConstraintViolation;
use Symfony\Component\Validator\Validator\RecursiveValidator;
use WeakReference;

/** A flush of the bundle saves everything or throws, and flush: false leaves it to the callback. */
#[Group('fence')]
final class FlushTest extends EditingTestCase
{
	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheUsualEditAction(string $driver): void
	{
		$this->start($driver);
		$controller = new PostController();
		$controller->setContainer($this->app->service('test.service_container'));
		$edit = fn (string $method, ?string $title = null): int => $controller->edit(
			Request::create('/', $method, $title === null ? [] : ['post' => ['title' => $title]]),
			1,
			$this->app->entities,
			$this->app->service('fenced'),
		)->getStatusCode();
		$this->assertSame([200, 422], [$edit('GET'), $edit('POST', 'too long')]);
		$this->assertStored();
		$this->assertSame([], $this->notices());
		$this->assertSame(303, $edit('POST', 'new'));
		$this->assertStored(['title' => ['new']]);
	}

	public function testAFormsListenerMayRemoveAnEntityThatWasLoadedLazily(): void
	{
		$this->start();
		$post = $this->post();
		$remove = function () use ($post): void {
			$this->app->entities->remove($post->author);
			$post->author = null;
		};
		$this->app->service('forms')->createBuilder(data: $post)->add('title')
			->addEventListener(FormEvents::POST_SUBMIT, $remove)->getForm()->submit(['title' => 'new']);
		$this->fenced(static fn () => null);
		$this->assertStored(['title' => ['new'], 'author' => [null], 'names' => ['obo'], 'visits' => [0]]);
	}

	#[TestWith(['form'])]
	#[TestWith(['validation'])]
	#[TestWith(['caught'])]
	#[TestWith(['inner call'])]
	public function testTheFlushingCallRefusesValidInputToo(string $kind): void
	{
		$this->start(settings: ['environment' => 'test']);
		$validate = fn () => $this->app->service('validator')->validate($this->post());
		$this->assertThrows('flush: false', fn () => $this->fenced(fn () => [$this->post()->attempts++, match ($kind) {
			'form' => $this->submit('new'),
			'validation' => $validate(),
			'caught' => $this->failureOf($validate),
			'inner call' => $this->hold(fn () => $this->submit('new'), 'other'),
		}]));
		$this->assertStored();
	}

	#[TestWith(['nothing else', false])]
	#[TestWith(['a constraint that ignores a violation', false])]
	#[TestWith(['a listener that ignores a violation', false])]
	#[TestWith(['a violation', true])]
	#[TestWith(['a caught refusal', true])]
	#[TestWith(['a property', true])]
	#[TestWith(['a plain value', true])]
	#[TestWith(['a constraint that throws', true])]
	#[TestWith(['an unseen outcome', true])]
	#[TestWith(['a plain value in a context', true])]
	#[TestWith(['a valid value in a context', false])]
	#[TestWith(['a form', true])]
	public function testInProductionTheRefusalOfAValidationWaitsForAViolation(string $next, bool $isRefused): void
	{
		$this->start();
		$validator = $this->app->service('validator');
		$reject = fn () => $validator->validate($this->post(), groups: ['publish']);
		$inConstraint = static fn (Closure $work) => $validator->validate(1, new Assert\Callback($work));
		$work = fn () => [$this->post()->attempts++, $validator->validate($this->post()), match ($next) {
			'nothing else' => null,
			'a constraint that ignores a violation' => $inConstraint($reject),
			'a listener that ignores a violation' => $this->app->entities->getEventManager()
				->addEventListener(Events::preUpdate, new class ($reject) {
					public function __construct(private readonly Closure $work)
					{
					}

					public function preUpdate(): void
					{
						($this->work)();
					}
				}),
			'a violation' => [$reject(), $this->fail()],
			'a caught refusal' => $this->failureOf($reject),
			'a property' => $validator->validateProperty($this->post(), 'title', ['publish']),
			'a plain value' => $validator->validate('', new Assert\NotBlank()),
			'a constraint that throws' => $this->failureOf(fn () => $inConstraint(static fn () => intdiv(1, 0))),
			'an unseen outcome' => $validator->startContext()->validate($this->post()),
			'a plain value in a context' => $validator->startContext()->validate('', new Assert\NotBlank()),
			'a valid value in a context' => $validator->startContext()->validate('x', new Assert\NotBlank()),
			'a form' => $this->submit('new'),
		}];
		$this->assertCountsUnless($isRefused, $work);
		// For the next callback, this is only a precondition.
		$this->assertCount(1, $this->fenced($reject));
	}

	#[TestWith(['a stored entity', false])]
	#[TestWith(['a new entity', true])]
	#[TestWith(['a plain value', true])]
	#[TestWith(['a changed property', true])]
	#[TestWith(['a value for a property', true])]
	#[TestWith(['a context', true])]
	#[TestWith(['a stored entity against the input', true])]
	public function testInProductionAViolationMayComeBeforeTheValidValidation(string $first, bool $isRefused): void
	{
		$this->start();
		$validator = $this->app->service('validator');
		$this->assertCountsUnless($isRefused, function () use ($first, $validator): void {
			$post = $this->post();
			if ($first === 'a changed property') {
				$post->title = 'new';
			}
			$this->assertCount(1, match ($first) {
				'a stored entity' => $validator->validate($post, groups: ['publish']),
				'a new entity' => $validator->validate(new Comment('too long')),
				'a stored entity against the input' => $validator->validate($post, new Assert\IsNull()),
				'a plain value' => $validator->validate('', new Assert\NotBlank()),
				'a changed property' => $validator->validateProperty($post, 'title', ['publish']),
				'a value for a property' => $validator->validatePropertyValue($post, 'title', 'too long'),
				'a context' => $validator->startContext()->validate('', new Assert\NotBlank())->getViolations(),
			});
			$post->attempts++;
			$validator->validate($post);
		});
	}

	public function testInProductionAViolationThatTheApplicationAddsCountsToo(): void
	{
		$this->start();
		$this->assertCountsUnless(true, function (): void {
			$this->post()->attempts++;
			$violations = $this->app->service('validator')->validate($this->post());
			$violations->add(new ConstraintViolation('is taken', null, [], null, 'title', null));
		});
	}

	#[TestWith(['before', true])]
	#[TestWith(['after', true])]
	#[TestWith(['never', false])]
	public function testAnImportKeepsOnlyTheResultsThatCanStillCount(string $addsViolation, bool $isRefused): void
	{
		$this->start();
		$validator = $this->app->service('validator');
		$this->assertCountsUnless($isRefused, function () use ($validator, $addsViolation): void {
			$violation = new ConstraintViolation('is taken', null, [], null, 'title', null);
			$this->post()->attempts++;
			$held = $validator->validate($this->post());
			if ($addsViolation === 'before') {
				$validator->validate($this->post())->add($violation);
			}
			$dropped = WeakReference::create($validator->validate('x', new Assert\NotBlank()));
			for ($row = 0; $row < 300; $row++) {
				$validator->validate('x', new Assert\NotBlank());
			}
			$this->assertNull($dropped->get());
			if ($addsViolation === 'after') {
				$held->add($violation);
			}
		});
	}

	public function testAFailedPreconditionUsesUpNoFurtherComparisons(): void
	{
		$this->start();
		$this->app->other->exec("WITH RECURSIVE ids (id) AS (SELECT 3 UNION ALL SELECT id + 1 FROM ids WHERE id < 1400)
			INSERT INTO edit_authors (id, name, visits) SELECT id, '', 0 FROM ids");
		$reject = fn () => $this->app->service('validator')->validate($this->post(), groups: ['publish']);
		$this->assertThrows('flush: false', fn () => $this->fenced(function () use ($reject): void {
			$authors = $this->app->entities->getRepository(Author::class)->findAll();
			$reject();
			$authors[1]->visits++;
			$reject();
		}));
	}

	public function testAValidationWithoutALockIsOnlyPassedOn(): void
	{
		$this->start();
		$validator = $this->app->service('validator');
		$violations = $validator->startContext('root')->validate(new Comment('too long'))->getViolations();
		$this->assertSame('root', $violations[0]->getRoot());
		$this->assertCount(1, $validator->validate(new Comment('too long')));
		$services = (fn (): array => $this->privates)->call($this->app->service('kernel')->getContainer());
		$this->assertNotContains(FlushGuard::class, array_map(get_debug_type(...), $services));
	}

	public function testTheApplicationsOwnValidatorKeepsItsClass(): void
	{
		$this->start(settings: ['validator' => RecursiveValidator::class]);
		$this->assertInstanceOf(RecursiveValidator::class, $this->app->service('validator'));
	}

	public function testTheFlushingCallOnlyStartsAfterAValidForm(): void
	{
		$this->start();
		$this->submit('too long');
		$this->assertThrows('invalid form', fn () => $this->fenced(fn () => $this->fail()));
		$this->app->entities->refresh($this->post());
		$this->fenced(fn () => $this->post()->attempts++);
		$this->submit('new');
		$this->fenced(fn () => null);
		$this->assertStored(['title' => ['new'], 'attempts' => [1]]);
	}

	/** @return iterable<string, array{array<string, mixed>, array<string, list<mixed>>}> the input, and what it stores */
	public static function inputs(): iterable
	{
		yield 'an unmapped property' => [['plainPin' => '1'], ['pin' => [md5('1')]]];
		yield 'an immutable embeddable' => [['price' => '9'], ['cents' => [9]]];
		yield 'a reference' => [['author' => '2'], ['author' => [2]]];
		yield 'a setter of another entity' => [['signature' => 'eve'], ['names' => ['rir', 'obo']]];
		yield 'other links' => [['labels' => ['2']], ['labels' => [2]]];
		yield 'no links' => [['labels' => []], ['labels' => []]];
		$comments = [1 => ['text' => 'x'], 2 => ['text' => 'y']];
		yield 'no members' => [['comments' => []], ['comments' => []]];
		yield 'a removed, a changed and a new member' => [['comments' => $comments], ['comments' => ['x', 'y']]];
	}

	#[DataProvider('inputs')]
	public function testOnlyTheApplicationSavesAnInvalidForm(array $input, array $stored): void
	{
		$this->start();
		$reject = fn () => $this->submitAll($input, $this->post())->addError(new FormError('No'));
		foreach ([$this->fenced(...), $this->step(...)] as $call) {
			$reject();
			$this->assertThrows('invalid form', fn () => $call(static fn () => null));
			$this->app->entities->clear();
		}
		$this->assertStored();
		$this->hold(fn () => [$reject(), $this->app->entities->flush()]);
		$this->fenced(fn () => $this->post()->attempts++);
		$this->assertStored($stored + ['attempts' => [1]]);
	}

	#[DataProvider('inputs')]
	public function testTheManualsWaysToCountAFailedAttemptSaveNoInput(array $input): void
	{
		$this->start();
		$entities = $this->app->entities;
		$reject = fn () => $this->submitAll($input, $this->post())->addError(new FormError('No'));
		$this->hold(fn () => [$reject(), $entities->clear(), $this->post()->attempts++, $entities->flush()]);
		$reject();
		$entities->clear();
		$this->fenced(fn () => $this->post()->attempts++);
		$count = fn () => $this->app->db->executeStatement('UPDATE edit_posts SET attempts = attempts + 1');
		$this->hold(fn () => [$reject(), $count()]);
		$this->assertStored(['attempts' => [3]]);
		$this->assertSame([], $this->notices());
	}

	#[DataProvider('inputs')]
	public function testAForgottenFlushIsLoggedBesideAnInvalidForm(array $input): void
	{
		$this->start();
		$this->hold(function () use ($input): void {
			$this->submitAll($input, $this->post())->addError(new FormError('No'));
			$this->post()->attempts++;
			$this->app->entities->persist(new Comment());
		});
		$changes = 'a new ' . Comment::class . ', ' . Post::class . '::$attempts';
		$this->assertSame([$changes], array_column($this->notices(), 'changes'));
	}

	public function testAnInvalidFormIsFollowedThroughAnyNumberOfReferences(): void
	{
		$this->start();
		$author = $this->author();
		for ($i = 0; $i < 30; $i++) {
			[$mentor, $author] = [$author, new Author()];
			$author->mentor = $mentor;
		}
		$this->app->service('forms')->createBuilder(data: $author)
			->add('visits', options: ['property_path' => str_repeat('mentor.', 30) . 'visits'])
			->getForm()->submit(['visits' => '5', 'extra' => 'is invalid']);
		$this->assertThrows('invalid form', fn () => $this->fenced(static fn () => null));
		$this->assertStored();
	}

	#[TestWith(['post.plainPin'])]
	#[TestWith(['[posts][0].title'])]
	public function testAPropertyPathMayLeadToTheEntity(string $path): void
	{
		$this->start();
		$data = $path === 'post.plainPin' ? $this->post()->comments[0] : ['posts' => [$this->post()]];
		$form = $this->app->service('forms')->createBuilder(data: $data)
			->add('text', options: ['property_path' => $path])->getForm();
		$form->submit(['text' => 'x'])->addError(new FormError('No'));
		$this->assertThrows('invalid form', fn () => $this->fenced(static fn () => null));
		$this->assertStored();
	}

	public function testAFormForAnAnonymousClassIsNoEntity(): void
	{
		$this->start();
		$this->assertTrue($this->submit('new', new class {
			public string $title = '';
		})->isValid());
	}

	#[TestWith(['a precondition', false])]
	#[TestWith(['a new entity before persist()', false])]
	#[TestWith(['a message that carries a changed entity', false])]
	#[TestWith(['a listener of the flush', false])]
	#[TestWith(['a constraint on a changed entity', true])]
	#[TestWith(['a change of another entity', true])]
	public function testWhichValidationsAreRefused(string $kind, bool $isRefused): void
	{
		$this->start(settings: ['environment' => 'test']);
		$validate = $this->app->service('validator')->validate(...);
		$count = fn () => $this->post()->attempts++;
		$this->app->entities->getEventManager()->addEventListener(Events::preUpdate, new class ($validate) {
			public function __construct(private readonly Closure $validate)
			{
			}

			public function preUpdate(object $event): void
			{
				($this->validate)($event->getObject());
			}
		});
		$call = fn () => $this->fenced(fn () => match ($kind) {
			'a precondition' => [$validate($this->post()), $count()],
			'a new entity before persist()' =>
				[$validate($new = new Comment()), $this->app->entities->persist($new), $count()],
			'a message that carries a changed entity' => [$count(), $validate((object) ['post' => $this->post()])],
			'a listener of the flush' => [$count(), $this->app->entities->flush()],
			'a constraint on a changed entity' => [$count(), $validate(new class ([$this->post()]) {
				public function __construct(#[Assert\Count(max: 1)] public array $posts)
				{
				}
			})],
			'a change of another entity' => [$count(), $validate(new Comment())],
		});
		if ($isRefused) {
			$this->assertThrows('beside an unflushed change', $call);
		} else {
			$call();
		}
		$this->assertStored($isRefused ? [] : ['attempts' => [1]]);
	}

	#[TestWith(['nothing'])]
	#[TestWith(['the entity'])]
	#[TestWith(['what it refers to'])]
	public function testManyValidationsCompareEachEntityOnlyAFewTimes(string $change): void
	{
		$this->start(settings: ['environment' => 'test']);
		$this->app->other->exec("WITH RECURSIVE ids (id) AS (SELECT 3 UNION ALL SELECT id + 1 FROM ids WHERE id < 2000)
			INSERT INTO edit_authors (id, name, visits) SELECT id, 'a', 0 FROM ids");
		$entities = $this->app->entities;
		$authors = $entities->getRepository(Author::class)->findAll();
		// Each comparison of a decoded column calls this listener.
		$entities->getEventManager()->addEventListener(Events::postLoad, $loads = new class {
			public int $count = 0;

			public function postLoad(): void
			{
				$this->count++;
			}
		});
		$validate = $this->app->service('validator')->validate(...);
		$call = fn () => $this->fenced(function () use ($authors, $validate, $change): void {
			array_map($validate, $authors);
			match ($change) {
				'nothing' => [$validate($this->post()), $this->post()->attempts++],
				'the entity' => [$this->post()->attempts++, $validate($this->post())],
				'what it refers to' => [$this->post()->attempts++, $validate($this->post()->comments[0])],
			};
		});
		if ($change === 'nothing') {
			$call();
		} else {
			$this->assertThrows('beside an unflushed change', $call);
		}
		$this->assertSame([(int) ($change === 'nothing')], $this->app->column('SELECT attempts FROM edit_posts'));
		$this->assertLessThan(10 * count($authors), $loads->count);
	}

	public function testAnImportMayValidateAllItsRowsAndThenAddThem(): void
	{
		$this->start();
		$this->app->other->exec("WITH RECURSIVE ids (id) AS (SELECT 3 UNION ALL SELECT id + 1 FROM ids WHERE id < 200)
			INSERT INTO edit_authors (id, name, visits) SELECT id, 'a', 0 FROM ids");
		$this->fenced(function (): void {
			$this->app->entities->getRepository(Author::class)->findAll();
			$rows = array_map(static fn (): Comment => new Comment('row'), range(1, 50));
			array_map($this->app->service('validator')->validate(...), $rows);
			array_map($this->post()->addComment(...), $rows);
		});
		$this->assertSame([50], $this->app->column("SELECT COUNT(*) FROM edit_comments WHERE text = 'row'"));
	}

	public function testTheFlushInsertsNoEntityOfAnInvalidForm(): void
	{
		$this->start();
		$this->submit('too long', $comment = new Comment(), 'text');
		$this->fenced(fn () => $this->post()->attempts++);
		$this->assertThrows('invalid form', fn () => $this->fenced(fn () => $this->post()->addComment($comment)));
		$this->assertStored(['attempts' => [1]]);
	}

	public function testOnceSavesAValidFormAndKeepsTheIdOfAnInvalidOneFree(): void
	{
		$this->start();
		$this->submit('new')->addError(new FormError('Wrong PIN'));
		$this->assertThrows('invalid form', fn () => $this->step(fn () => $this->fail()));
		$this->app->entities->clear();
		$this->assertThrows('invalid form', fn () => $this->step(fn () => $this->submit('too long')));
		$this->assertStored();
		$this->submit('new');
		$this->assertTrue($this->step());
		$this->assertStored(['title' => ['new']]);
	}

	#[TestWith(['callback'])]
	#[TestWith(['synchronous handler'])]
	public function testWhatTheWorkLeavesUnflushedOnlyGetsANotice(string $kind): void
	{
		$this->start();
		$call = fn (Closure $work) => $kind === 'callback'
			? $this->hold($work)
			: $this->app->dispatch(new Work($work), Shop::stamp('post:1'));
		$call(fn () => [$this->post()->attempts++, $this->app->entities->flush()]);
		$this->author()->visits++;
		$call(fn () => [$this->post()->comments->count(), $this->app->entities->find(Author::class, 2)]);
		$this->assertSame([], $this->notices());

		$call(fn () => $this->post()->attempts++);
		$this->assertSame([['lock' => 'post:1', 'changes' => Post::class . '::$attempts']], $this->notices());
		$this->assertStored(['attempts' => [1]]);
		$this->app->entities->flush();
		$this->assertStored(['attempts' => [2], 'visits' => [1, 0]]);
	}

	public function testTheNoticeOnlyLeavesOutWhatAnInvalidFormHasSet(): void
	{
		$this->start();
		$kinds = [
			fn () => [$this->submit('too long'), $this->post()->attempts++],
			fn () => [$this->submit('too long'), $this->post()->title = 'mine'],
			fn () => $this->submit('new'),
		];
		foreach ($kinds as $work) {
			$this->hold($work);
			$this->app->entities->clear();
		}
		$changes = [Post::class . '::$attempts', Post::class . '::$title', Post::class . '::$title'];
		$this->assertSame($changes, array_column($this->notices(), 'changes'));
	}

	public function testTheNoticeDoesNotMakeAnUndoneFormRefuseTheNextOne(): void
	{
		$this->start();
		$this->hold(fn () => [$this->submit('too long'), $this->app->entities->refresh($this->post())]);
		$this->hold(fn () => [$this->submit('new'), $this->step()]);
		$this->assertStored(['title' => ['new']]);
	}

	public function testAHandlerMayLeaveItsFlushToTheOwnerOfATransaction(): void
	{
		$this->start();
		$work = new Work(fn () => $this->post()->attempts++);
		$this->app->entities->wrapInTransaction(fn () => $this->app->dispatch($work, Shop::stamp()));
		$this->assertStored(['attempts' => [1]]);
		$this->assertSame([], $this->notices());
	}

	public function testAnImportKeepsNoInvalidRowsAlive(): void
	{
		$this->start();
		$first = WeakReference::create($row = new Comment());
		for ($count = 0; $count < 3; $count++, $row = new Comment()) {
			$this->submit('too long', $row, 'text');
		}
		gc_collect_cycles();
		$this->assertNull($first->get());
	}

	#[TestWith(['changes'])]
	#[TestWith(['removals'])]
	#[TestWith(['cleared links'])]
	#[TestWith(['orphans'])]
	public function testAnImportDoesNotCompareAllItsEntitiesAfterEachInvalidRow(string $unflushed): void
	{
		$this->start();
		$entities = $this->app->entities;
		$post = $this->post();
		$this->app->other->exec("INSERT INTO edit_comments (text) VALUES ('c')" . str_repeat(", ('c')", 97));
		$entities->getEventManager()->addEventListener(Events::postLoad, $listener = new class {
			public int $calls = 0;

			public function postLoad(object $event): void
			{
				$this->calls++;
				if ($event->getObject() instanceof Comment) {
					$event->getObject()->text = str_rot13($event->getObject()->text);
				}
			}
		});
		$rows = $entities->getRepository(Comment::class)->findBy(['post' => null]);
		match ($unflushed) {
			'changes' => $rows[0]->text = 'new',
			'removals' => $entities->remove($rows[0]),
			'cleared links' => $post->labels->clear(),
			'orphans' => $post->comments->clear(),
		};
		foreach (array_slice($rows, 1) as $index => $row) {
			$isValid = $index % 2 === 0 && $unflushed === 'changes';
			if (!$this->submit($isValid ? 'new' : 'too long', $row, 'text')->isValid()) {
				$entities->refresh($row);
			}
		}
		$this->assertLessThan(500, $listener->calls);
	}

	private function hold(Closure $callback, string $name = 'post:1'): mixed
	{
		return $this->app->service('fenced')->run($name, $callback, flush: false);
	}

	private function submit(string $value, ?object $entity = null, string $field = 'title'): FormInterface
	{
		return $this->submitAll([$field => $value], $entity ?? $this->post());
	}

	/** @param array<string, mixed> $input the form has a field for each key */
	private function submitAll(array $input, object $data): FormInterface
	{
		$builder = $this->app->service('forms')
			->createBuilder(data: $data, options: ['validation_groups' => ['Default']]);
		foreach (array_keys($input) as $field) {
			Fields::add($builder, $field);
		}
		return $builder->getForm()->submit($input);
	}

	/** @return list<array<string, string>> the context of each */
	private function notices(): array
	{
		$isNotice = static fn (array $line): bool => $line['level'] === 'notice';
		return array_column(array_filter($this->app->service('logger')->lines, $isNotice), 'context');
	}

	private function assertCountsUnless(bool $isRefused, Closure $callback): void
	{
		if ($isRefused) {
			$this->assertThrows('flush: false', fn () => $this->fenced($callback));
		} else {
			$this->fenced($callback);
		}
		$this->assertStored($isRefused ? [] : ['attempts' => [1]]);
	}

	private function assertThrows(string $text, Closure $work): void
	{
		$problem = $this->failureOf($work);
		$this->assertInstanceOf(LogicException::class, $problem, (string) $problem);
		$this->assertStringContainsString($text, $problem->getMessage());
		if (!$this->app->entities->isOpen()) {
			$this->app->service('doctrine')->resetManager();
		}
	}
}
