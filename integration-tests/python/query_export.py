"""Runs SQL statements, given as arguments, with DuckDB. Prints the rows of each as JSON."""

import json
import sys

import duckdb

json.dump([duckdb.execute(statement).fetchall() for statement in sys.argv[1:]], sys.stdout)
