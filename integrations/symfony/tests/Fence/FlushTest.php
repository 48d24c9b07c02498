<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence;

use Closure;
use DomainException;
use LogicException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\Editing\Author;
use RedisLock\Symfony\Tests\Fence\Editing\Comment;
use RedisLock\Symfony\Tests\Fence\Editing\EditingTestCase;
use RedisLock\Symfony\Tests\Fence\Editing\Fields;
use RedisLock\Symfony\Tests\Fence\Editing\PostController;
use Symfony\Component\Form\FormError;
use Symfony\Component\Form\FormInterface;
use Symfony\Component\HttpFoundation\Request;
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
			$this->post(),
			$this->app->entities,
			$this->app->service('fenced'),
		)->getStatusCode();
		$this->assertSame([200, 422], [$edit('GET'), $edit('POST', 'too long')]);
		$this->assertStored();
		$this->assertSame(303, $edit('POST', 'new'));
		$this->assertStored(['title' => ['new']]);
	}

	#[TestWith(['form'])]
	#[TestWith(['validation'])]
	#[TestWith(['caught'])]
	#[TestWith(['inner call'])]
	public function testTheFlushingCallRefusesValidInputToo(string $kind): void
	{
		$this->start();
		$validate = fn () => $this->app->service('validator')->validate($this->post(), groups: ['publish']);
		$this->assertThrows('flush: false', fn () => $this->fenced(fn () => [$this->post()->attempts++, match ($kind) {
			'form' => $this->submit('new'),
			'validation' => $validate(),
			'caught' => $this->failureOf($validate),
			'inner call' => $this->hold(fn () => $this->submit('new'), 'other'),
		}]));
		$this->assertStored();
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

	public function testALaterFlushSavesWhatACallbackHasLeft(): void
	{
		$this->start();
		$this->hold(fn () => $this->post()->attempts++);
		$this->assertStored();
		$this->app->entities->flush();
		$this->assertStored(['attempts' => [1]]);
	}

	public function testTheCallerFlushesItsOwnChanges(): void
	{
		$this->start();
		$this->author()->visits++;
		$this->app->entities->persist(new Comment('own'));
		$this->hold(fn () => $this->post()->comments->count());
		$this->app->entities->flush();
		$this->assertStored(['visits' => [1, 0]]);
	}

	#[TestWith(['nothing', true])]
	#[TestWith(['the same field', false])]
	#[TestWith(['a new entity', false])]
	#[TestWith(['a new member', false])]
	#[TestWith(['the same collection', false])]
	#[TestWith(['another entity', false])]
	public function testOnlyItsOwnChangeMakesAFailedCallbackCloseTheManager(string $change, bool $isOpen): void
	{
		$this->start();
		$this->author()->visits++;
		$this->post()->addComment($member = new Comment('own'));
		$this->app->entities->persist($new = new Comment('new'));
		$problem = $this->failureOf(fn () => $this->fenced(fn () => [match ($change) {
			'nothing' => $this->post()->comments->count(),
			'the same field' => $this->author()->visits++,
			'a new entity' => $new->text = 'x',
			'a new member' => $member->text = 'x',
			'the same collection' => $this->post()->addComment(new Comment('x')),
			'another entity' => $this->app->entities->find(Author::class, 2)->visits++,
		}, throw new DomainException()]));
		$this->assertInstanceOf(DomainException::class, $problem);
		$this->assertSame($isOpen, $this->app->entities->isOpen());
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

	private function hold(Closure $callback, string $name = 'post:1'): mixed
	{
		return $this->app->service('fenced')->run($name, $callback, flush: false);
	}

	private function submit(string $value, ?object $entity = null, string $field = 'title'): FormInterface
	{
		$builder = $this->app->service('forms')
			->createBuilder(data: $entity ?? $this->post(), options: ['validation_groups' => ['Default']]);
		Fields::add($builder, $field);
		return $builder->getForm()->submit([$field => $value]);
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
