<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Editing;

use Symfony\Component\Form\AbstractType;
use Symfony\Component\Form\FormBuilderInterface;

final class PostType extends AbstractType
{
	public function buildForm(FormBuilderInterface $builder, array $options): void
	{
		$builder->add('title');
	}
}
