"""frames.py URL: pandas stores a million rows of 10 floats in a file and in the cluster. Prints the best seconds of each, of three."""

import os
import sqlite3
import sys
import time

import numpy
import pandas
import sqlalchemy

import quorate

frame = pandas.DataFrame(numpy.random.default_rng(1).random((1_000_000, 10)), columns=list("abcdefghij"))


def seconds(connection):
    began = time.monotonic()
    assert frame.to_sql("frame", connection, if_exists="replace", index=False) == len(frame)
    spent = time.monotonic() - began
    assert pandas.read_sql("SELECT * FROM frame WHERE rowid % 1000 = 0", connection).equals(frame[999::1000].reset_index(drop=True))
    return spent


for way, pair in (("sqlite3", (sqlite3.connect("frame.db"), quorate.connect(os.environ["NODES"]))),
                  ("SQLAlchemy", (sqlalchemy.create_engine("sqlite:///frame.db"), sqlalchemy.create_engine(sys.argv[1])))):
    in_file, in_cluster = map(min, zip(*([seconds(each) for each in pair] for _ in range(3))))
    print(f"to_sql() with {way}: file {in_file:.1f} s, cluster {in_cluster:.1f} s, ratio {in_cluster / in_file:.1f}")
