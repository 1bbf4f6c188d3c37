"""Draws histories from a seed. Nothing here talks to a node."""
