"""Draws small limits for the nodes, so that a few rows do what large data does in production."""

from __future__ import annotations

import random

# The first value is the one that a history has without the option. No option here changes what an entry does, so nodes may differ.
LIMITS = {
    "sqlite-cache-bytes": ("32000K", "16K", "16K", "64K"),
    "checkpoint-bytes": ("48M", "48M", "16K", "256K"),
    "split-bytes": ("8M", "8M", "256", "2K"),
    "segment-bytes": ("128K", "128K", "64K", "1M"),
    "log-keep-bytes": ("256M", "1"),
    "batches-inflight": ("2", "1", "4"),
    "readers": ("2", "1"),
    "verify-installs": ("false", "true"),
    "read-lease": ("0", "100ms", "150ms"),
}


def draw_limits(seed: int, features: set[str]) -> list[str]:
    """Options of the step `cluster`."""
    dice = random.Random(f"limits {seed}")
    count = dice.choice((0, 1, 1, 1, 1, 3, 3, 3))  # of the values of an option
    limits = []
    for name, choices in LIMITS.items():
        values = dice.choices(choices, k=count)
        if name == "split-bytes" and "large" in features:  # A padded COMMIT would have thousands of parts.
            values = ["16K" if value == "256" else value for value in values]
        if name == "segment-bytes" and "large" in features:  # The manual lets a leader with smaller files refuse a padded write of another node.
            values = values[:1]
        leaves_holes = name == "log-keep-bytes" and "backups" in features  # The archive would lose moments that the history restores.
        if set(values) - {choices[0]} and not leaves_holes:
            limits.append(f"{name}={','.join(values)}")
    return limits
