"""Runs the statements that duck.py sends, and answers each with its rows or with DuckDB's reason for refusing it."""
import pickle
import sys

import duckdb

database = duckdb.connect(config={"threads": 1})
while sys.stdin.buffer.peek():
    sql, parameters = pickle.load(sys.stdin.buffer)
    try:
        answer = database.execute(sql, parameters).fetchall(), None
    except Exception as refusal:
        answer = None, str(refusal)
    pickle.dump(answer, sys.stdout.buffer, protocol=5)  # one that Debian's Python reads
    sys.stdout.flush()
