"""What scenes are written with. README.md in the folder above has an example."""

from collections.abc import Callable

from .application import Application
from .connection import Answer, Connection
from .faults import BadLink, HeldLink, SmallDisk, damage_text
from .load import Clients, Load
from .nodes import Node, Nodes
from .process import Skipped, within
from .stream import Stream, outcomes

__all__ = ["SCENES", "Answer", "Application", "BadLink", "Clients", "Connection", "HeldLink", "Load", "Node", "Nodes", "Skipped", "SmallDisk",
           "Stream", "damage_text", "outcomes", "scene", "within"]

SCENES: list[Callable[[Nodes], None]] = []


def scene(function: Callable[[Nodes], None]) -> Callable[[Nodes], None]:
    """Makes a function a scene. It gets three nodes that do not run yet."""
    SCENES.append(function)
    return function
