<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Editing;

use Symfony\Bridge\Doctrine\Form\Type\EntityType;
use Symfony\Component\Form\AbstractType;
use Symfony\Component\Form\CallbackTransformer;
use Symfony\Component\Form\Extension\Core\Type\CollectionType;
use Symfony\Component\Form\Extension\Core\Type\TextType;
use Symfony\Component\Form\FormBuilderInterface;

/** The fields of a post's form. As a type, it is the form of one comment. */
final class Fields extends AbstractType
{
	public static function add(FormBuilderInterface $builder, string $field): void
	{
		$builder->add($field, ...match ($field) {
			'author' => [EntityType::class, ['class' => Author::class, 'choice_label' => 'id']],
			'labels' => [EntityType::class, ['class' => Label::class, 'choice_label' => 'id', 'multiple' => true]],
			'comments' => [CollectionType::class, [
				'entry_type' => self::class,
				'entry_options' => ['data_class' => Comment::class],
				'allow_add' => true,
				'allow_delete' => true,
				'by_reference' => false,
			]],
			default => [TextType::class],
		});
		if ($field === 'price') {
			$builder->get($field)->addModelTransformer(new CallbackTransformer(
				static fn (?Price $price): string => (string) $price?->cents,
				static fn (string $cents): Price => new Price((int) $cents),
			));
		}
	}

	public function buildForm(FormBuilderInterface $builder, array $options): void
	{
		self::add($builder, 'text');
	}
}
