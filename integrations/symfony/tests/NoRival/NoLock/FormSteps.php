<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival\NoLock;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Symfony\Tests\NoRival\Entity\Card;
use RedisLock\Symfony\Tests\NoRival\Entity\Image;
use RedisLock\Symfony\Tests\NoRival\Entity\Product;
use RedisLock\Symfony\Tests\NoRival\Step;
use Symfony\Bridge\Doctrine\Form\Type\EntityType;
use Symfony\Component\Form\Extension\Core\Type\CollectionType;
use Symfony\Component\Form\FormBuilderInterface;
use Symfony\Component\Form\FormError;
use Symfony\Component\Form\FormEvent;
use Symfony\Component\Form\FormEvents;
use Symfony\Component\Form\FormFactoryInterface;
use Symfony\Component\Validator\Constraints as Assert;
use Symfony\Component\Validator\Validator\ValidatorInterface;

/** The steps that submit forms or validate. Each returns the errors that it has found. */
final class FormSteps
{
	public const NAMES = [
		'removeImage', 'detachImage', 'clearInListener', 'flushInListener', 'rejectInListener', 'submitInListener',
		'renameImage', 'chooseImage', 'editVariants', 'editDataObject', 'import', 'importAndFlush', 'importAndClear',
		'importAndRemove', 'importNew', 'importUnchanged', 'importDryRun', 'importCards', 'validate',
		'validate', 'validate', 'validateAll', 'importUnchangedCards',
	];

	public function __construct(
		private readonly EntityManagerInterface $entities,
		private readonly FormFactoryInterface $forms,
		private readonly ValidatorInterface $validator,
	) {
	}

	public function removeImage(Step $step): string
	{
		return $this->editWithListener($step, function (Product $product): void {
			if ($product->image !== null) {
				$this->entities->remove($product->image);
				$product->image = null;
			}
		});
	}

	public function detachImage(Step $step): string
	{
		return $this->editWithListener($step, function (Product $product): void {
			if ($product->image !== null) {
				$this->entities->detach($product->image);
				$product->image = null;
			}
		});
	}

	public function clearInListener(Step $step): string
	{
		return $this->editWithListener($step, fn () => $this->entities->clear());
	}

	public function flushInListener(Step $step): string
	{
		return $this->editWithListener($step, fn () => $this->entities->flush());
	}

	public function rejectInListener(Step $step): string
	{
		return $this->editWithListener($step, static fn ($_, $form) => $form->addError(new FormError('Sold out.')));
	}

	public function submitInListener(Step $step): string
	{
		return $this->editWithListener($step, fn () => $this->rename($this->product(3), $step->amount));
	}

	public function renameImage(Step $step): string
	{
		$product = $this->product($step->row);
		$form = $this->formOf($product);
		if ($product->image !== null) {
			$form->add('file', options: ['property_path' => 'image.file']);
		}
		return $this->edit($form, ['name' => self::name($step->amount), 'file' => "$step->amount.png"]);
	}

	public function chooseImage(Step $step): string
	{
		$form = $this->formOf($this->product($step->row))
			->add('image', EntityType::class, ['class' => Image::class, 'choice_label' => 'file']);
		return $this->edit($form, ['name' => self::name($step->amount), 'image' => (string) (2 + $step->row)]);
	}

	/** Drops the first variant, renames the others, and adds one. */
	public function editVariants(Step $step): string
	{
		$product = $this->product(1);
		$options = ['entry_type' => ProductType::class, 'allow_add' => true, 'allow_delete' => true];
		$form = $this->formOf($product)->add('variants', CollectionType::class, $options + ['by_reference' => false]);
		$variants = array_fill(1, count($product->variants), ['name' => self::name($step->amount)]);
		return $this->edit($form, ['name' => 'family', 'variants' => $variants]);
	}

	public function editDataObject(Step $step): string
	{
		$data = (object) ['product' => $this->product($step->row), 'others' => $this->all(Product::class)];
		$form = $this->forms->createBuilder(data: $data)
			->add('product', ProductType::class, ['constraints' => new Assert\Valid()]);
		return $this->edit($form, ['product' => ['name' => self::name($step->amount)]]);
	}

	public function import(): array
	{
		return $this->importEach($this->all(Product::class), $this->rename(...));
	}

	public function importAndFlush(): array
	{
		return $this->importEach($this->all(Product::class), $this->rename(...), fn () => $this->entities->flush());
	}

	public function importAndRemove(): array
	{
		$submit = fn (Product $product, int $row) => $this->rename($product, $row, $product->name);
		// The other steps need the first products.
		return $this->importEach(array_slice($this->all(Product::class), 3), $submit, $this->entities->remove(...));
	}

	public function importUnchanged(): array
	{
		$submit = fn (Product $product, int $row) => $this->rename($product, $row, $product->name);
		return $this->importEach($this->all(Product::class), $submit);
	}

	/** A listener decodes each card, which then looks changed to Doctrine. */
	public function importCards(): array
	{
		$submit = fn (Card $card, int $row) => $this->renumber($card, $row, (string) ((int) $card->number + 1));
		return $this->importEach($this->all(Card::class), $submit);
	}

	public function importUnchangedCards(): array
	{
		$submit = fn (Card $card, int $row) => $this->renumber($card, $row, $card->number);
		return $this->importEach($this->all(Card::class), $submit);
	}

	public function importAndClear(): array
	{
		$errors = [];
		foreach (array_column($this->all(Product::class), 'id') as $row => $id) {
			$errors[$row] = $this->rename($this->product($id), $row);
			if ($errors[$row] === '') {
				$this->entities->flush();
			}
			$this->entities->clear();
		}
		return $errors;
	}

	public function importNew(): array
	{
		$errors = [];
		foreach ($this->all(Image::class) as $row => $_) {
			$form = $this->forms->create(ProductType::class)->submit(['name' => self::name($row)]);
			$errors[] = (string) $form->getErrors(true);
			if ($form->isValid()) {
				$this->entities->persist($form->getData());
			}
		}
		$this->entities->flush();
		return $errors;
	}

	public function importDryRun(): array
	{
		$products = $this->all(Product::class);
		$errors = array_map($this->rename(...), $products, array_keys($products));
		$this->entities->clear();
		return $errors;
	}

	/** Uses each of the validator's methods beside an unflushed change. */
	public function validate(Step $step): array
	{
		$product = $this->product($step->row);
		$product->name = self::name($step->amount);
		$lists = [
			$this->validator->validate($product),
			$this->validator->validate($product, groups: 'other'),
			$this->validator->validate($product->name, new Assert\Length(min: 20)),
			$this->validator->validateProperty($product, 'name'),
			$this->validator->validatePropertyValue(Product::class, 'name', 'far too long'),
			$this->validator->startContext()->atPath('product')->validate($product)->getViolations(),
		];
		return [array_map(strval(...), $lists), $this->validator->hasMetadataFor($product)];
	}

	public function validateAll(): array
	{
		return $this->importEach($this->all(Product::class), function (Product $product, int $row): string {
			$product->name = self::name($row);
			return (string) $this->validator->validate($product);
		});
	}

	/** Every third name is invalid. */
	private static function name(int $number, ?string $valid = null): string
	{
		return $number % 3 === 2 ? 'far too long' : $valid ?? "name $number";
	}

	private function product(int $id): Product
	{
		return $this->entities->find(Product::class, $id);
	}

	private function all(string $class): array
	{
		return $this->entities->getRepository($class)->findBy([], ['id' => 'ASC']);
	}

	private function formOf(Product $product): FormBuilderInterface
	{
		return $this->forms->createBuilder(ProductType::class, $product, ['allow_extra_fields' => true]);
	}

	private function submit(FormBuilderInterface $form, array $input): string
	{
		return (string) $form->getForm()->submit($input)->getErrors(true);
	}

	private function rename(Product $product, int $number, ?string $valid = null): string
	{
		return $this->submit($this->formOf($product), ['name' => self::name($number, $valid)]);
	}

	private function renumber(Card $card, int $row, string $valid): string
	{
		$form = $this->forms->createBuilder(data: $card)
			->add('number', options: ['constraints' => new Assert\Length(max: 8)]);
		return $this->submit($form, ['number' => self::name($row, $valid)]);
	}

	/** An invalid form's input stays in its entities, so a later step may save it. */
	private function edit(FormBuilderInterface $form, array $input): string
	{
		$errors = $this->submit($form, $input);
		if ($errors === '') {
			$this->entities->flush();
		}
		return $errors;
	}

	private function editWithListener(Step $step, Closure $listener): string
	{
		$product = $this->product($step->row);
		$events = [FormEvents::PRE_SUBMIT, FormEvents::SUBMIT, FormEvents::POST_SUBMIT, FormEvents::POST_SUBMIT];
		$call = static fn (FormEvent $event) => $listener($product, $event->getForm());
		$form = $this->formOf($product)->addEventListener($events[$step->amount % 4], $call);
		return $this->edit($form, ['name' => self::name($step->amount)]);
	}

	/** Undoes each invalid row, and flushes at the end. */
	private function importEach(array $entities, Closure $submit, ?Closure $ifValid = null): array
	{
		$errors = [];
		foreach ($entities as $row => $entity) {
			$errors[$row] = $submit($entity, $row);
			if ($errors[$row] === '') {
				$ifValid?->__invoke($entity);
			} else {
				$this->entities->refresh($entity);
			}
		}
		$this->entities->flush();
		return $errors;
	}
}
