<?php
/* The job of docs/renewal.md that one can watch, for a test: a few steps instead of an hour. */
$seconds = 3;
