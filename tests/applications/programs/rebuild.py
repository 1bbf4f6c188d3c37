"""rebuild.py URL: Alembic changes a column of a table that has children."""

import sys

import sqlalchemy
from alembic.migration import MigrationContext
from alembic.operations import Operations

with sqlalchemy.create_engine(sys.argv[1]).begin() as connection:
    with Operations(MigrationContext.configure(connection)).batch_alter_table("users") as table:
        table.alter_column("name", nullable=False)
