<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival\NoLock;

use RedisLock\Symfony\Tests\NoRival\Entity\Product;
use Symfony\Component\Form\AbstractType;
use Symfony\Component\Form\FormBuilderInterface;
use Symfony\Component\OptionsResolver\OptionsResolver;

final class ProductType extends AbstractType
{
	public function buildForm(FormBuilderInterface $builder, array $options): void
	{
		$builder->add('name');
	}

	public function configureOptions(OptionsResolver $resolver): void
	{
		$resolver->setDefault('data_class', Product::class);
	}
}
