"""Makes this folder a package, so that mypy can tell these programs from others with their names."""
