"""The command `weir sql`: its arguments, exit codes and signals, and its prompt on a terminal."""
import fcntl
import os
import pty
import signal
import struct
import subprocess
import termios
from contextlib import suppress

import pytest

from harness.cleanup import at_end
from harness.node import WEIR, weir
from harness.process import run
from harness.wait import LIMIT, until
from sql.rest import Server
from sql.support import ENDLESS, RunningQuery, create_topic, error_of, produce, query

CONTINUOUS = "SELECT id FROM shop-orders EMIT CHANGES"
CTRL_A, CTRL_C, CTRL_D, CTRL_F, UP = "\x01", "\x03", "\x04", "\x06", "\x1b[A"


class Prompt:
    """`weir sql` on a terminal of 60 columns, which turns Ctrl-C into a signal."""

    def __init__(self, brokers, *flags):
        self.fd, theirs = pty.openpty()
        at_end(lambda: os.close(self.fd))
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 60, 0, 0))
        self.process = subprocess.Popen(["setsid", "--ctty", WEIR, "sql", "-b", brokers.bootstrap, *flags],
                                        stdin=theirs, stdout=theirs, stderr=theirs, env={**os.environ, "TERM": "xterm"})
        at_end(self.process.kill)
        os.close(theirs)
        os.set_blocking(self.fd, False)
        self.unread = b""
        self.read_until("sql> ")

    def read_until(self, text):
        def has_appeared():
            with suppress(BlockingIOError):
                self.unread += os.read(self.fd, 65536)
            return text.encode() in self.unread
        until(f"the terminal shows {text!r}", has_appeared, state=lambda: self.unread)
        shown, _, self.unread = self.unread.partition(text.encode())
        return shown.decode().replace("\r\n", "\n")

    def type(self, keys, wait_for="\x1b[?2004hsql> "):
        """Returns what appears before the text. By default that is the next prompt, which turns on bracketed paste."""
        os.write(self.fd, keys.encode())
        return self.read_until(wait_for)

    def leave(self, keys=CTRL_D):
        os.write(self.fd, keys.encode())
        assert self.process.wait(LIMIT) == 0


@pytest.fixture(scope="module")
def shop(broker):
    create_topic(broker, "shop-orders", [{"id": 1, "status": "paid", "note": "x" * 200}, {"id": 20, "status": "\x1b[2J", "s\x1b[2J": 1}])
    return broker


def test_the_argument_sees_the_declarations_of_the_file(shop, tmp_path):
    (tmp_path / "q.sql").write_text("CREATE STREAM o (id INTEGER) WITH (kafka_topic='shop-orders');")
    assert shop.weir("sql", "--csv", "--file", tmp_path / "q.sql", "-- all\nSELECT id FROM o").stdout == "ID\n1\n20\n"


def test_a_pipe_gets_whole_values_and_no_summary(shop):
    done = weir("sql", input="SELECT note FROM shop-orders", env={**os.environ, "WEIR_BOOTSTRAP_SERVERS": shop.bootstrap})
    assert (done.stdout.splitlines()[2:], done.stderr) == (["x" * 200, "NULL"], "")


@pytest.mark.parametrize("emit", ["", "EMIT CHANGES"])
def test_an_unknown_column_of_an_empty_topic_is_explained(shop, emit):
    topic = f"unwritten{len(emit)}"
    shop.weir("topics", "create", topic)
    error = shop.weir("sql", f"SELECT u FROM {topic} {emit}", code=1).stderr
    assert f"the topic {topic} has no records from which to infer columns" in error and "CREATE STREAM" in error


def test_an_error_names_the_file_and_points_at_its_place(shop, tmp_path):
    (tmp_path / "q.sql").write_text("SELECT id,\n  oops FROM shop-orders;\n")
    message, *excerpt = shop.weir("sql", "--file", "q.sql", cwd=tmp_path, code=1).stderr.splitlines()
    assert message.startswith("weir: q.sql:2: ") and excerpt == ["    oops FROM shop-orders;", "    ^^^^"]


def test_a_script_sees_the_variables_and_its_error_has_its_line(shop, tmp_path):
    (tmp_path / "q.sql").write_text("SELECT MAX(id) AS n FROM ${topic};\nSELECT oops")
    done = shop.weir("sql", "--csv", "--define", "topic=shop-orders", "RUN SCRIPT 'q.sql'", cwd=tmp_path, code=1)
    assert done.stdout == "N\n20\n" and "q.sql:2: " in done.stderr


def test_only_commands_with_the_same_service_id_share_declarations(shop):
    query(shop, "CREATE STREAM ids (id INT) WITH (kafka_topic='shop-orders', value_format='JSON')", "--service-id", "one")
    assert query(shop, "SELECT * FROM ids", "--service-id", "one") == [{"ID": 1}, {"ID": 20}]
    assert "there is no topic" in error_of(shop, "SELECT * FROM ids")


@pytest.mark.asan
def test_a_prompt_runs_the_queries_while_there_is_no_server(shop):
    service = "--service-id", "alone"
    assert "`weir sql server --service-id alone`" in shop.weir("sql", *service, "CREATE STREAM copied AS SELECT id FROM shop-orders").stderr
    prompt = Prompt(shop, "--json", *service)
    assert '{"id":20}' in prompt.type("SELECT id FROM copied EMIT CHANGES LIMIT 2;\n")
    until("the prompt is named like a server, as ksqlDB's CLI requires",
          lambda: query(shop, "SHOW QUERIES", *service)[0]["server"] == f"prompt:{prompt.process.pid}")
    prompt.leave()


def test_wrong_arguments_are_reported(tmp_path):
    assert "only one of --json and --csv" in weir("sql", "--csv", "--json", code=2).stderr
    assert "NAME=VALUE" in weir("sql", "--define", "x", code=2).stderr
    assert "a service id has" in weir("sql", "--service-id", "a/b", code=2).stderr
    assert "Is a directory" in weir("sql", "--file", tmp_path, code=1).stderr


def test_a_file_exits_with_75_if_no_broker_is_available(tmp_path):
    (tmp_path / "q.sql").write_text("SHOW TOPICS")
    weir("sql", "-b", "127.0.0.1:1", "--file", tmp_path / "q.sql", code=75)


@pytest.mark.parametrize("sql", [f"SELECT a.i AS `id` FROM {ENDLESS}", CONTINUOUS], ids=["busy", "idle"])
def test_a_closed_pipe_ends_a_query_silently(shop, sql):
    done = run("bash", "-o", "pipefail", "-c", '"$@" | head -1', "-", WEIR, "sql", "-b", shop.bootstrap, "--json", sql, code=141)
    assert (done.stdout, done.stderr) == ('{"id":1}\n', "")


@pytest.mark.parametrize("sql, code", [
    pytest.param(f"SELECT a.i FROM {ENDLESS} WHERE a.i + b.i + c.i = 3", 1, id="one-time"),
    pytest.param("SELECT id FROM shop-orders WHERE id < 0; " + CONTINUOUS, 0, id="continuous"),
    pytest.param(f"SELECT 1; INSERT INTO shop-orders SELECT COUNT(*) AS id FROM {ENDLESS}; {CONTINUOUS}", 1, id="insert"),
    pytest.param(CONTINUOUS + "; SELECT 1", 1, id="not-begun")])
def test_sigterm_is_a_failure_only_if_it_leaves_work_undone(shop, tmp_path, sql, code):
    running = RunningQuery(tmp_path, shop, sql).start()
    running.wait_for_rows(1)
    running.stop_code = code
    running.stop()


@pytest.mark.asan
def test_tab_completes_keywords_topics_and_columns(shop):
    prompt = Prompt(shop, "--json")
    assert '{"status":"paid"}' in prompt.type("sel\to.sta fro\tshop-\to lim\t1;" + CTRL_A + CTRL_F * len("select o.sta") + "\t\n")
    prompt.type("SELECT * FROM shop-orders\n", "...> ")
    listed = prompt.type("WHERE \t", "status") + prompt.read_until("...> ")
    assert "note" in listed and "\x1b[2J" not in listed
    prompt.type(CTRL_C)
    prompt.leave()


def test_a_table_fits_the_terminal_and_vertical_shows_whole_values(shop):
    prompt = Prompt(shop)
    shown = prompt.type("SELECT min(status) AS status, max(note) FROM shop-orders;\n")
    assert f"\n\\u001b[2J  {'x' * 48}…\n" in shown and "(1 row in " in shown and ".mode vertical" in shown
    prompt.type(".mode vertical\n")
    assert "x" * 200 in prompt.type(UP + UP + "\n")
    prompt.leave(".quit\n")


def test_the_prompt_keeps_the_declarations_of_a_file_and_reads_another(shop, tmp_path):
    (tmp_path / "first.sql").write_text("CREATE STREAM o (id INTEGER) WITH (kafka_topic='shop-orders')")
    (tmp_path / "second.sql").write_text("SELECT sum(id) AS n FROM o")
    prompt = Prompt(shop, "--json", "-i", "--file", tmp_path / "first.sql")
    assert "can't be read" in prompt.type(".read missing.sql\n")
    assert '{"N":21}' in prompt.type(f".read {tmp_path}/second.sql\n")
    prompt.leave()


@pytest.mark.soak
def test_the_state_goes_to_the_given_directory(shop, tmp_path, state_home):
    directory = tmp_path / "new" / "state"
    (tmp_path / "q.sql").write_text("CREATE TABLE counts AS SELECT id, COUNT(*) AS n FROM shop-orders GROUP BY id")
    running = RunningQuery(tmp_path, shop, "--state-dir", directory, "--file", tmp_path / "q.sql").start()
    running.wait_until("it has a file", lambda: any(path.is_file() for path in directory.rglob("*")))
    running.stop()
    assert not state_home.exists()


def test_pasted_text_keeps_its_tabs_and_line_ends(shop):
    prompt = Prompt(shop, "--json")
    assert '{"V":"é\\t;\\n"}' in prompt.type("\x1b[200~SELECT\t'é\t;\r' AS v;\x1b[201~\n")
    prompt.leave()


@pytest.mark.asan
def test_the_history_is_private_and_has_the_statements_of_all_prompts(shop, state_home):
    first, second = Prompt(shop), Prompt(shop)
    first.type("SELECT 6 -- times\n", "...> ")
    first.type("* 7 AS `é`;\n")
    second.type("SELECT 1;\n")
    third = Prompt(shop, "--json")
    assert '{"é":42}' in third.type(UP + UP + "\n")
    assert (state_home / "weir/sql-history").stat().st_mode & 0o777 == 0o600
    for prompt in first, second, third:
        prompt.leave()


def test_ctrl_c_ends_the_query_and_never_the_program(broker, topic):
    create_topic(broker, topic, ["first"])
    prompt = Prompt(broker, "--json")
    prompt.type(f"SELECT ROWVAL FROM {topic} EMIT CHANGES;\n", "waiting for more")
    produce(broker, topic, ["second"])
    prompt.read_until("second")
    assert "(2 rows in " in prompt.type(CTRL_C)
    prompt.type(f"SELECT COUNT(*) FROM {ENDLESS};\n", "Ctrl-C ends the query")
    assert "interrupted" in prompt.type(CTRL_C)
    prompt.type("SELECT 'unfinished\n", "...> ")
    for _ in range(3):
        prompt.type(CTRL_C)
    assert '{"N":1}' in prompt.type("SELECT 1 AS n;\n")
    prompt.leave()


def test_tab_and_ctrl_c_work_through_a_server(shop, tmp_path):
    server = Server(tmp_path, shop)
    prompt = Prompt(shop, "--json", "--server", server.url)
    assert '{"status":"paid"}' in prompt.type("sel\to.sta fro\tshop-\to lim\t1;" + CTRL_A + CTRL_F * len("select o.sta") + "\t\n")
    prompt.type(f"{CONTINUOUS};\n", '{"id":20}')
    assert "(2 rows in " in prompt.type(CTRL_C)
    prompt.type(f"SELECT COUNT(*) FROM {ENDLESS};\n", "Ctrl-C ends the query")
    assert "interrupted" in prompt.type(CTRL_C)
    prompt.leave()
    server.stop()


def test_the_prompt_takes_the_terminal_back_as_after_ctrl_z_and_fg(broker):
    prompt = Prompt(broker)
    settings = termios.tcgetattr(prompt.fd)
    settings[3] |= termios.ICANON | termios.ECHO
    termios.tcsetattr(prompt.fd, termios.TCSANOW, settings)
    prompt.read_until("sql> ")
    prompt.type("desc\t", "ribe")


def test_sigterm_ends_the_prompt_and_restores_the_terminal(broker):
    prompt = Prompt(broker)
    prompt.process.send_signal(signal.SIGTERM)
    assert prompt.process.wait(LIMIT) == 0
    assert termios.tcgetattr(prompt.fd)[3] & termios.ECHO
