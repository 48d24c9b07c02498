<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Editing;

use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Symfony\Fenced;
use Symfony\Bundle\FrameworkBundle\Controller\AbstractController;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;

/** The edit action of docs/symfony/requests.md. */
final class PostController extends AbstractController
{
	public function edit(Request $request, int $id, EntityManagerInterface $entities, Fenced $fenced): Response
	{
		$edit = function () use ($request, $id, $entities): Response {
			$post = $entities->find(Post::class, $id) ?? throw $this->createNotFoundException();
			$form = $this->createForm(PostType::class, $post)->handleRequest($request);
			if ($form->isSubmitted() && $form->isValid()) {
				$entities->flush();
				return $this->redirect('/posts', 303);
			}
			return $this->render('post/edit.html.twig', ['form' => $form]);
		};
		return $request->isMethodSafe() ? $edit() : $fenced->run("post:$id", $edit, flush: false);
	}

	/** The tests have no Twig. */
	protected function render(string $view, array $parameters = [], ?Response $response = null): Response
	{
		return new Response(status: $parameters['form']->isSubmitted() ? 422 : 200);
	}
}
