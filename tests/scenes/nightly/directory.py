"""Each act of another program in a node's directory, at each moment, on one node and on all, with and without encryption."""
from kit import scene
from kit.directory import all_cases

for play in all_cases():
    scene(play)
