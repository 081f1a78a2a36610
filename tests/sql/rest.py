"""Starts `weir sql server`, and calls it with curl."""
import itertools
import json
import re
from typing import NamedTuple

from harness.node import WEIR
from harness.process import Process, run

EARLIEST = {"ksql.streams.auto.offset.reset": "earliest"}
numbers = itertools.count(1)


class Server(Process):
    """Starts a server, and waits for its URL."""

    def __init__(self, directory, brokers, *flags, env=None):
        super().__init__(directory, [WEIR, "sql", "server", "-b", brokers.bootstrap, "--port", "0", "--json",
                                     "--state-dir", directory / "state", *flags], env)
        self.home = directory
        self.start()
        found = self.wait_until("it prints its URL", lambda: re.search(r'"url": ?"(.*?:(\d+))"', self.output()))
        self.url, self.port = found[1], int(found[2])


class Response(NamedTuple):
    status: int
    text: str

    @property
    def json(self):
        return json.loads(self.text)

    @property
    def code(self):
        assert self.json["error_code"] // 100 == self.status
        return self.json["error_code"]


class Caller:
    """curl with some flags, such as a login."""

    def __init__(self, server, *flags):
        self.server, self.flags = server, flags

    def command(self, path, body, *flags):
        data = [] if body is None else ["-X", "POST", "-d", body if isinstance(body, str) else json.dumps(body)]
        return ["curl", "--http1.1", "-sS", "--noproxy", "*", self.server.url + path, *self.flags, *data, *flags]

    def call(self, path, body=None, *flags):
        text = run(*self.command(path, body, "-w", "%{http_code}", *flags)).stdout
        return Response(int(text[-3:]), text[:-3])

    def ksql(self, sql, **more):
        response = self.call("/ksql", {"ksql": sql, "streamsProperties": EARLIEST, **more}, "-H", "Accept: application/vnd.ksql.v1+json")
        assert response.status == 200, response
        return response.json

    def rows(self, sql):
        response = self.call("/query-stream", {"sql": sql, "properties": EARLIEST}, "-H", "Accept: application/json")
        assert response.status == 200, response
        return response.json[1:]

    def rows_of_copy(self, sql):
        """Runs a pull query twice, and checks that the server keeps its copy. It would close the file of one that has failed."""
        def pull():
            return self.rows(sql), set(re.findall(r"/state/tables-\S+\.db", run("ls", "-l", f"/proc/{self.server.pid}/fd", code=None).stdout))

        (_, before), (rows, after) = pull(), pull()
        assert after and after <= before
        return rows

    def push(self, sql, path="/query-stream"):
        """Returns the running curl, once the query has begun at the ends of its streams."""
        curl = Process(self.server.home / f"curl-{next(numbers)}", self.command(path, {"sql": sql}, "--no-buffer"))
        curl.start()
        curl.query_id = curl.wait_until("the header arrives", lambda: re.search(r'"queryId":"(\w+)"', curl.output()))[1]
        return curl

    def query_state(self, query_id):
        return next(query for query in self.ksql("SHOW QUERIES;")[0]["queries"] if query["id"] == query_id)


def insert(caller, target, rows, *flags):
    """Sends all rows to /inserts-stream in one body."""
    body = caller.server.home / f"rows-{next(numbers)}"
    body.write_text("\n".join(json.dumps(line) for line in [{"target": target}, *rows]))
    return caller.call("/inserts-stream", None, "--data-binary", f"@{body}", "-H", "Accept: application/json", *flags)
