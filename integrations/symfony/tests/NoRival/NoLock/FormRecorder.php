<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival\NoLock;

use Symfony\Component\Form\AbstractTypeExtension;
use Symfony\Component\Form\Extension\Core\Type\FormType;
use Symfony\Component\Form\FormBuilderInterface;
use Symfony\Component\Form\FormEvent;
use Symfony\Component\Form\FormEvents;

/** The application's listener for all forms. */
final class FormRecorder extends AbstractTypeExtension
{
	public function __construct(private readonly Recorder $recorder)
	{
	}

	public static function getExtendedTypes(): iterable
	{
		return [FormType::class];
	}

	public function buildForm(FormBuilderInterface $builder, array $options): void
	{
		foreach (FormEvents::ALIASES as $name) {
			$builder->addEventListener($name, function (FormEvent $event) use ($name): void {
				$this->recorder->calls[] = "$name {$event->getForm()->getName()}";
			});
		}
	}
}
