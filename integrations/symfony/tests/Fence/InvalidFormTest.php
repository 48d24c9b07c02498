<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence;

use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\Editing\Author;
use RedisLock\Symfony\Tests\Fence\Editing\Comment;
use RedisLock\Symfony\Tests\Fence\Editing\EditingTestCase;
use RedisLock\Symfony\Tests\Fence\Editing\Fields;
use RedisLock\Symfony\Tests\Fence\Editing\Label;
use RedisLock\Symfony\Tests\Fence\Editing\Post;
use RedisLock\Symfony\Tests\Fence\Editing\PostController;
use Symfony\Component\Form\FormError;
use Symfony\Component\Form\FormInterface;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use WeakReference;

/** run() and once() leave out the entities that an invalid form has written, and save the others. */
#[Group('fence')]
final class InvalidFormTest extends EditingTestCase
{
	private const INVALID = ['title' => 'too long'];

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
		yield 'a removed, a changed and a new member' => [['comments' => $comments], ['comments' => ['x', 'y']]];
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheUsualEditAction(string $driver): void
	{
		$this->start($driver);
		$controller = new PostController();
		$controller->setContainer($this->app->service('test.service_container'));
		$edit = fn (string $method, array $input = []): int => $controller->edit(
			Request::create('/', $method, $input === [] ? [] : ['post' => $input]),
			$this->post(),
			$this->app->entities,
			$this->app->service('fenced'),
		)->getStatusCode();
		$this->assertSame([200, 422], [$edit('GET'), $edit('POST', self::INVALID)]);
		$this->assertStored();
		$this->assertSame(Post::class . '::$title', $this->notices()[0]['context']['changes']);
		$this->assertSame(303, $edit('POST', ['title' => 'new']));
		$this->assertStored(['title' => ['new']]);
	}

	#[DataProvider('inputs')]
	public function testALaterCallbacksChangesAreSavedAndADraftNeedsAFlush(array $input, array $stored): void
	{
		$this->start();
		$this->fenced(fn () => [$this->post()->attempts++, $this->submit($input + self::INVALID)]);
		$this->assertStored();
		$this->fenced(fn () => [$this->post()->attempts++, $this->author()->visits++]);
		$this->assertStored(['attempts' => [2], 'visits' => [1, 0]]);

		$this->app->entities->flush();
		$this->fenced(static fn () => null);
		$this->assertStored($stored + ['title' => ['too long'], 'attempts' => [2], 'visits' => [1, 0]]);
	}

	#[DataProvider('inputs')]
	public function testAValidFormAndAFlushedDraftAreSaved(array $input, array $stored): void
	{
		$this->start();
		$this->fenced(fn () => [$this->submit($input + self::INVALID), $this->app->entities->flush()]);
		$this->assertStored($stored + ['title' => ['too long']]);
		$this->fenced(fn () => $this->submit(['title' => 'new']));
		$this->assertStored($stored + ['title' => ['new']]);
	}

	#[TestWith(['run'])]
	#[TestWith(['once'])]
	public function testAFormThatWasSubmittedBeforeTheCall(string $call): void
	{
		$this->start();
		$this->submit(self::INVALID);
		$count = fn () => $this->post()->attempts++;
		if ($call === 'run') {
			$this->fenced($count);
		} else {
			$this->assertSame([true, false], [$this->step($count), $this->step()]);
		}
		$this->assertStored(['attempts' => [1]]);
	}

	public function testAnErrorThatTheControllerAdds(): void
	{
		$this->start();
		$this->fenced(function (): void {
			$form = $this->submit(['title' => 'taken']);
			$this->submit(['text' => 'ok'], new Comment());
			$form->addError(new FormError('This title is taken'));
		});
		$this->assertStored();
	}

	#[DataProvider('inputs')]
	public function testWhatTheActionDerivesIsLeftOutTooButNotAnotherEntity(array $input, array $stored): void
	{
		$this->start();
		$this->fenced(function () use ($input): void {
			$form = $this->submit($input);
			$this->post()->attempts = 7;
			$form->addError(new FormError('Over the limit'));
			$this->app->entities->find(Author::class, 2)->visits++;
		});
		$this->assertStored(['visits' => [0, 1]]);
		$this->app->entities->flush();
		$this->assertStored($stored + ['attempts' => [7], 'visits' => [0, 1]]);
	}

	public function testTheRootIsLeftOutIfTheFormHasOnlyChangedAMember(): void
	{
		$this->start();
		$this->submit(['comments' => [['text' => 'too long'], ['text' => 'b']]]);
		$this->post()->attempts = 7;
		$this->post()->removeComment($this->post()->comments[1]);
		$this->assertTrue($this->step());
		$this->assertStored();
	}

	public function testADerivedValueIsSavedOnceALaterFormIsValid(): void
	{
		$this->start();
		foreach (['too long', 'new'] as $title) {
			$this->fenced(fn () => [$this->submit(['title' => $title]), $this->post()->attempts = 7]);
		}
		$this->assertStored(['title' => ['new'], 'attempts' => [7]]);
	}

	#[TestWith(['a form that writes nothing'])]
	#[TestWith(['refresh'])]
	#[TestWith(['an inner call'])]
	public function testTheWaysToCountAnAttemptInTheBoundEntity(string $way): void
	{
		$this->start();
		$this->fenced(function () use ($way): void {
			$this->submit(['title' => $way === 'a form that writes nothing' ? 'old' : 'new'])
				->addError(new FormError('Wrong PIN'));
			$count = fn () => $this->post()->attempts++;
			match ($way) {
				'refresh' => [$this->app->entities->refresh($this->post()), $count()],
				'an inner call' => $this->step($count),
				default => $count(),
			};
		});
		$this->assertStored(['attempts' => [1]]);
	}

	#[TestWith(['cascade'])]
	#[TestWith(['persist'])]
	public function testANewEntityIsNotInserted(string $way): void
	{
		$this->start();
		$this->fenced(function () use ($way): void {
			$this->post()->addComment($comment = new Comment());
			if ($way === 'persist') {
				$this->app->entities->persist($comment);
			}
			$this->submit(['text' => 'too long'], $comment);
			$this->post()->attempts = count($this->post()->comments);
		});
		$this->assertStored();
		$this->fenced(fn () => $this->post()->addComment(new Comment('own')));
		$this->assertStored(['comments' => ['a', 'b', 'own']]);
		$this->app->entities->flush();
		$this->assertStored(['comments' => ['a', 'b', 'own', 'too long'], 'attempts' => [3]]);
	}

	public function testEachRejectedMemberKeepsItsOwnerOut(): void
	{
		$this->start();
		foreach ([3, 4] as $count) {
			$this->fenced(function () use ($count): void {
				$this->post()->addComment($comment = new Comment());
				$this->submit(['text' => 'too long'], $comment);
				$this->post()->attempts = $count;
			});
		}
		$this->assertStored();
	}

	public function testANewEntityThatRefersToARejectedOneIsNotInserted(): void
	{
		$this->start();
		$this->fenced(function (): void {
			$post = new Post();
			$post->id = 2;
			$post->addComment(new Comment('first'));
			$this->app->entities->persist($post);
			$this->submit(self::INVALID, $post);
		});
		$this->assertStored();
		$this->assertSame([2], $this->app->column('SELECT COUNT(*) FROM edit_comments'));
	}

	#[TestWith(['assignment', ['title' => ['fixed']]])]
	#[TestWith(['second form', ['title' => ['fixed'], 'cents' => [9]]])]
	#[TestWith(['refresh', ['title' => ['too long']]])]
	public function testWhatTheCallbackDoesAfterwardsCounts(string $correction, array $stored): void
	{
		$this->start('pgsql');
		$this->fenced(function () use ($correction): void {
			$this->submit(self::INVALID + ($correction === 'second form' ? ['price' => '9'] : []));
			match ($correction) {
				'assignment' => $this->post()->title = 'fixed',
				'second form' => $this->submit(['title' => 'fixed', 'price' => '9']),
				'refresh' => [
					$this->app->other->exec("UPDATE edit_posts SET title = 'too long'"),
					$this->app->entities->refresh($this->post()),
				],
			};
		});
		$this->assertStored($stored);
	}

	public function testAnEntityThatIsValidatedWithoutAForm(): void
	{
		$this->start();
		$validate = fn (object $entity) => $this->assertCount(1, $this->app->service('validator')->validate($entity));
		$this->fenced(function () use ($validate): Response {
			$post = $this->post();
			$post->comments[0]->text = 'too long';
			$post->labels->clear();
			$post->labels->add($this->app->entities->find(Label::class, 2));
			$validate($post);
			$this->app->entities->persist($comment = new Comment('too long'));
			$validate($comment);
			return new Response(status: 422);
		});
		$this->assertStored();
		$this->fenced(fn () => $this->author()->visits++);
		$this->assertStored(['visits' => [1, 0]]);
		$this->assertSame([2], $this->app->column('SELECT COUNT(*) FROM edit_comments'));
	}

	#[TestWith([null])]
	#[TestWith([200])]
	#[TestWith([303])]
	public function testACallbackThatGoesOnAfterAWarningIsSaved(?int $status): void
	{
		$this->start();
		$this->fenced(function () use ($status): ?Response {
			$this->post()->title = 'too long';
			$this->assertCount(1, $this->app->service('validator')->validate($this->post()));
			return $status === null ? null : new Response(status: $status);
		});
		$this->assertStored(['title' => ['too long']]);
		$this->assertSame([], $this->notices());
	}

	/** @return iterable<string, array{string, string, array<string, list<mixed>>}> */
	public static function otherWrites(): iterable
	{
		foreach (['run', 'once', 'once in run'] as $call) {
			// once() always writes its ID.
			yield "$call, nothing" => [$call, 'nothing', $call === 'run' ? ['title' => ['old']] : []];
			yield "$call, persist" => [$call, 'persist', ['comments' => ['a', 'b', 'paid']]];
			yield "$call, a later change" => [$call, 'a later change', ['attempts' => [1]]];
			foreach (['another entity', 'SQL', 'flush', 'an inner call', 'SQL after an inner call'] as $write) {
				yield "$call, $write" => [$call, $write, ['visits' => [1, 0]]];
			}
		}
	}

	#[DataProvider('otherWrites')]
	public function testACallbackThatWritesAnythingElseIsSavedWhole(string $call, string $write, array $stored): void
	{
		$this->start();
		$work = function () use ($write): Response {
			if ($write === 'flush') {
				$this->author()->visits++;
				$this->app->entities->flush();
			}
			$this->post()->title = 'too long';
			$this->assertCount(1, $this->app->service('validator')->validate($this->post()));
			$sql = fn () => $this->app->db->executeStatement('UPDATE edit_authors SET visits = 1 WHERE id = 1');
			match ($write) {
				'persist' => $this->post()->addComment(new Comment('paid')),
				'a later change' => $this->post()->attempts++,
				'another entity' => $this->author()->visits++,
				'SQL' => $sql(),
				'an inner call' => $this->step($sql, 'inner'),
				'SQL after an inner call' => [$this->step(id: 'inner'), $sql()],
				default => null,
			};
			return new Response(status: 422);
		};
		match ($call) {
			'run' => $this->fenced($work),
			'once' => $this->step($work),
			'once in run' => $this->fenced(static fn ($lock) => $lock->once('id', $work)),
		};
		$this->assertStored($stored + ['title' => ['too long']]);
	}

	public function testAMemberThatLeavesAnInvalidEntityIsNoOtherWrite(): void
	{
		$this->start();
		$this->fenced(function (): Response {
			$this->post()->title = 'too long';
			$this->post()->removeComment($this->post()->comments[0]);
			$this->assertCount(1, $this->app->service('validator')->validate($this->post()));
			return new Response(status: 400);
		});
		$this->assertStored();
	}

	#[TestWith(['another group', 'new'])]
	#[TestWith(['a stored value', 'too long'])]
	#[TestWith(['corrected', 'too l'])]
	public function testAValidationThatRejectsNothing(string $kind, string $title): void
	{
		$this->start();
		if ($kind === 'a stored value') {
			$this->app->other->exec("UPDATE edit_posts SET title = 'too long'");
		}
		$this->fenced(function () use ($kind): Response {
			$post = $this->post();
			$post->author = $this->app->entities->find(Author::class, 2);
			$post->title = $kind === 'another group' ? 'new' : 'too long';
			$groups = $kind === 'another group' ? ['publish'] : null;
			$this->assertCount(1, $this->app->service('validator')->validate($post, groups: $groups));
			$post->title = $kind === 'corrected' ? 'too l' : $post->title;
			return new Response(status: 422);
		});
		$this->assertStored(['title' => [$title], 'author' => [2]]);
		$this->assertSame([], $this->notices());
	}

	public function testAnImportKeepsNoInvalidRowsAlive(): void
	{
		$this->start();
		$this->fenced(function (): void {
			[$bound, $row] = [new Comment(), new Comment('too long')];
			$first = [WeakReference::create($bound), WeakReference::create($row)];
			for ($count = 0; $count < 110; $count++) {
				$this->submit(['text' => 'too long'], $bound);
				$this->app->service('validator')->validate($row);
				[$bound, $row] = [new Comment(), new Comment('too long')];
			}
			gc_collect_cycles();
			$this->assertSame([null, null], [$first[0]->get(), $first[1]->get()]);
		});
	}

	/** @param array<string, mixed> $input the form has a field for each key */
	private function submit(array $input, ?object $entity = null): FormInterface
	{
		$builder = $this->app->service('forms')
			->createBuilder(data: $entity ?? $this->post(), options: ['validation_groups' => ['Default']]);
		foreach (array_keys($input) as $field) {
			Fields::add($builder, $field);
		}
		return $builder->getForm()->submit($input);
	}

	private function notices(): array
	{
		$isNotice = static fn (array $line): bool => $line['level'] === 'notice';
		return array_values(array_filter($this->app->service('logger')->lines, $isNotice));
	}
}
