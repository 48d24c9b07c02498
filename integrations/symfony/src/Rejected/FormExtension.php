<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Rejected;

use Symfony\Component\Form\AbstractTypeExtension;
use Symfony\Component\Form\Extension\Core\Type\FormType;
use Symfony\Component\Form\FormBuilderInterface;
use Symfony\Component\Form\FormEvent;
use Symfony\Component\Form\FormEvents;
use Symfony\Component\Form\FormInterface;
use WeakMap;

/**
 * Notes what each submission writes. That includes those outside a lock, whose entities a later run() would flush.
 *
 * @internal
 */
final class FormExtension extends AbstractTypeExtension
{
	/** @var WeakMap<FormInterface<mixed>, Edit> by the root of each form that is being submitted */
	private WeakMap $running;

	public function __construct(private readonly RejectedValues $rejected)
	{
		$this->running = new WeakMap();
	}

	public static function getExtendedTypes(): iterable
	{
		return [FormType::class];
	}

	/**
	 * @param FormBuilderInterface<mixed> $builder
	 * @param array<mixed> $options
	 */
	public function buildForm(FormBuilderInterface $builder, array $options): void
	{
		$builder->addEventListener(FormEvents::PRE_SUBMIT, $this->beforeSubmit(...), 4096);
		$builder->addEventListener(FormEvents::POST_SUBMIT, $this->afterSubmit(...), -4096);
	}

	private function beforeSubmit(FormEvent $event): void
	{
		$form = $event->getForm();
		if ($form->isRoot()) {
			$edit = $this->running[$form] = $this->rejected->begin();
			$edit->sparePersisted();
		}
		($this->running[$form->getRoot()] ?? null)?->watch($form->getData());
	}

	private function afterSubmit(FormEvent $event): void
	{
		$form = $event->getForm();
		$edit = $this->running[$form->getRoot()] ?? null;
		if ($edit === null) {
			return;
		}
		// A field's new data, such as a chosen entity, is only passed to a setter after this event.
		$data = $form->getData();
		$edit->watch($data);
		foreach (is_object($data) ? $form->all() : [] as $field) {
			if ($field->isSubmitted() && $field->getConfig()->getMapped()) {
				$edit->submitted[spl_object_id($data)][] = (string) $field->getPropertyPath();
			}
		}
		if ($form->isRoot()) {
			unset($this->running[$form]);
			$edit->setRoot($data);
			$edit->finish();
			$this->rejected->addForm($form, $edit);
		}
	}
}
