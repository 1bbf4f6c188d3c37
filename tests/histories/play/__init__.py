"""Plays a history on a cluster and on plain SQLite, and judges what the cluster answers. It knows only the manual."""
