<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Packages\Blog;

use Doctrine\ORM\Mapping as ORM;
use Gedmo\Translatable\Entity\MappedSuperclass\AbstractTranslation;

#[ORM\Entity, ORM\Table('blog_translations')]
class Translation extends AbstractTranslation
{
}
