"""The page of `weir ui`, in headless Chromium. All tests share one broker, one server and one browser."""
import json
import math
import random
import re
import subprocess
import time

import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import NewTopic

from harness import ROOT, clients
from harness.cluster import Cluster
from harness.node import BROKER, CONTROLLER, Node
from harness.wait import LIMIT
from real.sweep_world import new_cluster
from sql.page_driver import ENTER, Page
from sql.rest import Server
from sql.support import ENDLESS, Record, Ui, create_topic, produce, query
from tools.registries import AGE, NAME, FakeRegistry, framed, register, user
from tools.test_accounts import login

pytestmark = [pytest.mark.needs("chromium", "chromedriver"), pytest.mark.xdist_group("page")]

HOSTILE = "<img src=x onerror=alert(1)>'\"&topic=#%"
MINUTE = 60_000
KEEP = {"retention.ms": "-1"}  # for records with timestamps of 1970
AWKWARD = [Record(b"\0\xff", b"\xfe", 1, 1, [("a", b"\xff"), ("a", b"'\0\r\n"), ("é", None), ("", b""), ("h", b'{"hex":"00"}')]),
           Record(b' {"a": 1.10}\r\n', b"\xef\xbb\xbf\0", 1, 2), Record(None, b"", 1, 3), Record(b"", None, 1, 4)]


@pytest.fixture(scope="module")
def ui(broker, tmp_path_factory):
    return Ui(tmp_path_factory.mktemp("ui"), broker)


@pytest.fixture(scope="module")
def browser(tmp_path_factory):
    browser = Page(tmp_path_factory.mktemp("browser"))
    browser.set_screen(1200, "light")
    return browser


@pytest.fixture
def page(browser, ui):
    if not ui.url.startswith(browser.evaluate("location.origin") + "/"):
        browser.visit(ui.url)
    yield browser
    assert browser.errors() == []


def commit(broker, group, topic, offset):
    broker.weir("consumer-groups", "--reset-offsets", f"--group={group}", "--topic", topic, "--to-offset", offset, "--execute")


def committed(broker, group):
    return [p["currentOffset"] for p in broker.json("consumer-groups", "--describe", f"--group={group}")[0]["partitions"]]


def settings(broker, topic):
    return broker.json("topics", "--describe", "--topic", topic)[0]["configs"]


# ---- topics and records ----

@pytest.mark.soak
def test_10000_topics_can_be_sorted_and_filtered(node, page, tmp_path):
    admin = clients.admin(node)
    for start in range(0, 10_000, 1000):
        for creation in admin.create_topics([NewTopic(f"t{i:04}", 1, 1) for i in range(start, start + 1000)]).values():
            creation.result(LIMIT)
    clients.wait_known(node, "t9999")
    page.visit(Ui(tmp_path, node).url)
    page.click("Topics")
    page.wait_for_texts("100 of 10,000 are shown")
    page.type("", "T999", "input")
    page.click("Name")
    page.click("Name")
    page.expect("td a", [f"t{i}" for i in range(9999, 9989, -1)])


@pytest.mark.soak
def test_an_address_brings_no_sql_into_the_query_for_records(broker, page):
    create_topic(broker, "linked", ["only"])
    for name in ("partition", "offset", "time", "search"):
        for quote in ("", "'"):
            page.go(topic="linked", **{"from": name, name: f"0{quote}; INSERT INTO linked (ROWVAL) VALUES ('1'); --"})
            page.find("[data-state=Done], .message:not(.loading)")
    assert broker.json("get-offsets", "--topic", "linked")[0]["offset"] == 1


def test_a_hostile_record_is_shown_exactly_and_as_text(broker, page):
    value = '{"__proto__": {"id": 9007199254740993}, "a": 1.10, "a": %s, "file": "\u202egpj.exe"}' % json.dumps(HOSTILE)
    create_topic(broker, "hostile", [Record(value, HOSTILE, headers={HOSTILE: "javascript:alert(1)"})])
    page.go(topics="")
    page.click("hostile")
    page.click("", "summary.record")
    page.expect(".details > .value .leaf", ["id: 9007199254740993", "a: 1.10", f"a: {json.dumps(HOSTILE)}", 'file: "‹U+202E›gpj.exe"'])
    page.wait_for_texts("__proto__", f'{HOSTILE}: "javascript:alert(1)"')
    assert page.texts(".record .key") == [HOSTILE] and page.texts("img, .records a") == []


def test_pages_merge_uneven_partitions_by_time_and_show_each_record_once(broker, page):
    create_topic(broker, "paged", [Record(i, partition=int(i % 9 == 0), timestamp=i + 1) for i in range(80)], partitions=3, config=KEEP)
    page.go(topic="paged")
    page.expect(".preview", range(79, 29, -1))
    page.click("Show more")
    page.expect(".preview", range(79, -1, -1))
    assert page.texts(".more button") == []


def test_a_written_record_has_the_typed_bytes_and_appears_live(broker, page):
    create_topic(broker, "written", ["old"], partitions=2)
    page.go(topic="written", **{"from": "live"})
    page.expect(".state", ["Live"])
    page.click("Write a record")
    page.type("Key", "'é")
    page.type("Value", "00ff")
    page.choose("Value format", "Hex")
    page.type("Headers", "a='\na==")
    page.choose("Partition", "1")
    page.click("Write")
    page.expect(".preview", ["hex 00 ff"])
    page.wait_for_texts("partition 1, offset")
    consumer = clients.consumer(broker)
    consumer.assign([TopicPartition("written", 1, int(page.texts(".offset")[0]))])
    record = consumer.poll(LIMIT)
    assert (record.key(), record.value(), record.headers()) == ("'é".encode(), b"\0\xff", [("a", b"'"), ("a", b"=")])


@pytest.mark.soak
def test_records_from_an_offset_or_a_time_survive_the_back_button_and_a_reload(broker, page):
    create_topic(broker, "from.here", [Record(i, timestamp=1000 * (i + 1)) for i in range(60)], config=KEEP)
    page.go(topic="from.here", time="1970-01-01T00:00:05", **{"from": "time"})
    page.click("Show more")
    page.expect(".preview", range(4, 60))
    page.choose("Show", "From an offset")
    page.type("Offset", "58" + ENTER)
    page.expect(".preview", [58, 59])
    page.call("/refresh", {})
    page.expect(".preview", [58, 59])
    page.evaluate("history.go(-2)")
    page.expect(".preview", range(4, 54))


@pytest.mark.soak
def test_a_search_takes_its_text_literally_and_looks_into_keys_headers_and_binary_values(broker, page):
    text = "a'%_"
    create_topic(broker, "searched", ["a'xx", text.upper(), Record("", text), Record("", headers={"h": text}), b"\0\xff" + text.encode(),
                                      *["no"] * 5000])
    page.go(topic="searched")
    page.type("Search", text + ENTER)
    page.expect(".offset", [4, 3, 2, 1])
    page.type("Search", "no" + ENTER)
    page.expect(".offset", range(5004, 4954, -1))


@pytest.mark.soak
def test_huge_deep_binary_empty_and_null_values_open_with_few_elements(broker, page):
    shown = {json.dumps([0] * 300_000): "300,000 items", "[" * 400_000 + "]" * 400_000: "1 item", b"\xff" * 900_000: "0003f0  ff ff",
             "": "Value0 B", None: "The value is null"}
    create_topic(broker, "odd", shown)
    page.go(topic="odd")
    for offset, text in enumerate(shown.values()):
        page.click(str(offset), ".offset")
        page.wait_for(text, lambda: text in "".join(page.texts(".details")))
    assert page.evaluate("document.querySelectorAll('*').length") < 2000


@pytest.mark.soak
def test_the_live_list_keeps_only_the_last_records_and_stands_still_in_a_pause(broker, page):
    create_topic(broker, "flood")
    page.go(topic="flood", **{"from": "live"})
    page.expect(".state", ["Live"])
    produce(broker, "flood", range(300_000))
    page.expect(".preview", range(299_999, 299_899, -1))
    page.click("Pause")
    produce(broker, "flood", [Record("with an old timestamp", timestamp=1)])
    page.wait_for_texts("300,001 new records")
    assert page.texts(".preview")[0] == "299999"
    page.click("Resume")
    page.wait_for_texts("with an old timestamp")


@pytest.mark.soak
def test_the_form_writes_valid_json_and_tombstones(broker, page):
    create_topic(broker, "formats")
    page.go(topic="formats")
    page.click("Write a record")
    page.choose("Value format", "JSON")
    page.click("Write")
    page.wait_for_texts("The value isn't valid JSON")
    page.type("Value", '{"a": 1.10}')
    page.click("Write")
    page.expect(".preview", ['{"a": 1.10}'])
    page.choose("Value format", "Tombstone")
    page.click("Write")
    page.expect(".preview", ["tombstone", '{"a": 1.10}'])


@pytest.mark.soak
def test_partitions_that_share_a_statement_show_each_record_once(broker, page):
    records = [Record(i, partition=0 if i % 3 else i % 7, timestamp=i + 1) for i in range(140)]
    create_topic(broker, "uneven", records, partitions=100, config=KEEP)
    page.go(topic="uneven")
    for end in (89, 39):
        page.expect(".preview", range(139, end, -1))
        page.click("Show more")
    page.expect(".preview", range(139, -1, -1))


@pytest.mark.soak
def test_the_newest_records_are_found_in_1000_partitions(broker, page):
    records = [Record(i, partition=i % 1000, timestamp=i + 1) for i in range(5000)]
    create_topic(broker, "spread", records, partitions=1000, config=KEEP)
    page.go(topic="spread")
    page.expect(".preview", range(4999, 4949, -1))
    page.click("Partitions")
    page.wait_for_texts("100 of 1,000 are shown")


def test_a_search_with_many_matches_begins_with_the_newest(broker, page):
    records = [Record(f"{'miss' if i % 2 or i > 2000 else 'hit'} {i}", partition=i % 3, timestamp=i + 1) for i in range(6000)]
    create_topic(broker, "matched", records, partitions=3, config=KEEP)
    page.go(topic="matched", search="hit")
    page.expect(".preview", [f"hit {i}" for i in range(2000, 1900, -2)])
    page.click("Show more")
    page.expect(".preview", [f"hit {i}" for i in range(2000, 1800, -2)])


def test_a_new_topic_has_the_chosen_partitions_and_policy(broker, page):
    page.go(topics="")
    page.click("Create a topic")
    page.type("Name", "made.here")
    page.type("Partitions", "3")
    page.choose("Cleanup policy", "compact,delete")
    page.click("Create")
    page.wait_for_texts("3 partitions with 1 replica")
    assert settings(broker, "made.here")["cleanup.policy"] == "compact,delete"


def test_a_setting_is_refused_changed_and_reset_without_touching_the_others(broker, page):
    create_topic(broker, "tuned", config=KEEP)
    before = settings(broker, "tuned")
    page.go(topic="tuned", tab="Settings")
    page.click("", "[aria-label='Change cleanup.policy']")
    page.type("Value", "wrong" + ENTER)
    page.find("[role=alert]")
    page.type("Value", "compact,delete" + ENTER)
    page.click("Change anyway")
    page.expect("dialog", [])
    page.wait_for_texts("compact,delete")
    assert settings(broker, "tuned") == before | {"cleanup.policy": "compact,delete"}
    page.click("", "[aria-label='Change cleanup.policy']")
    page.choose("Source", "The default")
    page.click("Change")
    page.click("Change anyway")
    page.expect("dialog", [])
    assert settings(broker, "tuned") == before


@pytest.mark.parametrize("offset", [0, *(pytest.param(i, marks=pytest.mark.soak) for i in range(1, len(AWKWARD)))])
def test_a_record_is_sent_again_byte_for_byte(broker, page, topic, offset):
    other, original = f"{topic}.other", AWKWARD[offset]
    create_topic(broker, topic, AWKWARD, partitions=5, config=KEEP)
    create_topic(broker, other)
    page.go(topic=topic)
    page.click(str(offset), ".offset")
    page.click("Send again")
    page.click("Send")
    page.wait_for_texts("partition 1, offset")
    page.type("Topic", other + ENTER)
    page.wait_for_texts("partition 0, offset")
    consumer = clients.consumer(broker, {"enable.partition.eof": False})
    consumer.assign([TopicPartition(topic, 1, len(AWKWARD)), TopicPartition(other, 0, 0)])
    for copy in (consumer.poll(LIMIT), consumer.poll(LIMIT)):
        assert (copy.key(), copy.value(), copy.headers()) == (original.key, original.value, original.headers)


@pytest.mark.parametrize("scope, count", [("The list: 50 records", 50), pytest.param("All that match", 54, marks=pytest.mark.soak)])
def test_a_saved_file_has_the_whole_records(broker, page, tmp_path, scope, count):
    def to_bytes(part):
        return None if part is None else part.encode() if isinstance(part, str) else bytes.fromhex(part["hex"])

    topic, records = f"saved{count}", AWKWARD + [Record(b"long" * 100, None, i % 2, i + 5) for i in range(50)]
    create_topic(broker, topic, records, partitions=2, config=KEEP)
    page.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(tmp_path))
    page.go(topic=topic)
    page.expect(".state", ["Done"])
    page.click("Save to a file")
    page.choose("Records", scope)
    page.click("Save")
    file = tmp_path / f"{topic}.jsonl"
    page.wait_for("the file is there", lambda: file.exists() and file.stat().st_size)
    lines = [json.loads(line) for line in file.read_bytes().splitlines()]
    saved = [Record(to_bytes(r["value"]), to_bytes(r["key"]), r["partition"], r["timestamp"],
                    [(h["key"], to_bytes(h["value"])) for h in r["headers"]] or None) for r in lines]
    assert sorted(saved, key=lambda r: r.timestamp) == records[-count:]


def test_a_late_timestamp_hides_no_newer_records(broker, page, topic):
    records = [Record("old", None, 0, 100)] * 100 + [Record("new", None, 1, 200)] * 10 + [Record("late", None, 1, 1)]
    create_topic(broker, topic, records, partitions=2, config=KEEP)
    page.go(topic=topic)
    page.expect(".preview", ["late"] + ["new"] * 10 + ["old"] * 39)


def test_a_search_looks_at_the_bytes_of_headers_and_not_at_their_json(broker, page, topic):
    headers = [{"p": 'C:\\dir "q"'}, {"b": b"\xff\0trace"}, {"{": None}, {"z": b"\0hex"}]
    records = [Record("", headers=h) for h in headers]
    create_topic(broker, topic, records)
    for offset, text in enumerate(['c:\\DIR "q"', "trace", "{", "hex"]):
        page.go(topic=topic, search=text)
        page.expect(".offset", [offset])
    page.choose("Show", "Live")
    page.expect(".state", ["Live"])
    produce(broker, topic, records)
    page.expect(".offset", [7])


@pytest.mark.needs("kcat")
def test_a_header_name_that_is_not_utf8_is_neither_sent_nor_saved(broker, page, topic):
    create_topic(broker, topic)
    subprocess.run(["kcat", "-P", "-b", broker.bootstrap, "-t", topic, "-H", b"\xff\xfe=1"], input=b"v\n", check=True, timeout=LIMIT)
    page.go(topic=topic)
    page.click("", "summary.record")
    for dialog, action in ("Send again", "Send"), ("Save to a file", "Save"):
        page.click(dialog)
        page.click(action)
        page.wait_for_texts("Offset 0 of partition 0 can't be copied exactly")
        page.click("Close")
        page.expect("dialog", [])
    assert broker.json("get-offsets", "--topic", topic)[0]["offset"] == 1


def test_a_value_changes_no_other_setting_and_deletes_no_records_unasked(broker, page, topic):
    create_topic(broker, topic)
    before = settings(broker, topic)
    page.go(topic=topic, tab="Settings")
    page.click("", "[aria-label='Change retention.ms']")
    for value, text in ("1],segment.ms=[5000", "square brackets"), ("7", "to 7 may delete records"):
        page.type("Value", value + ENTER)
        page.wait_for_texts(text)
        assert settings(broker, topic) == before
    page.type("Value", "-1" + ENTER)
    page.expect("dialog", [])
    assert settings(broker, topic) == before | KEEP


def test_the_page_says_that_an_open_transaction_hides_records(broker, page, topic):
    create_topic(broker, topic, partitions=2)
    producer = clients.producer(broker, {"transactional.id": topic})
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    producer.produce(topic, "open", partition=1)
    assert producer.flush(LIMIT) == 0
    produce(broker, topic, [Record("plain", partition=1)])
    page.go(topic=topic)
    page.wait_for_texts("an open transaction hid the records of partition 1 from offset 0 on")
    producer.abort_transaction(LIMIT)


def test_records_that_fit_no_sample_are_listed_in_a_compacted_topic(broker, page, topic):
    odd, shown = [Record({"n": "x"}, "k"), Record(b"\xff", b"\xfe"), Record(None, "k")], ["tombstone", "hex ff", '{"n": "x"}']
    create_topic(broker, topic, [Record({"n": 1}, b"\0\0\0\1")] * 40 + odd, config={"cleanup.policy": "compact"})
    page.go(topic=topic)
    page.expect(".preview", shown + ['{"n": 1}'] * 40)
    page.choose("Show", "Live")
    page.expect(".state", ["Live"])
    produce(broker, topic, odd)
    page.expect(".preview", shown)


def test_a_stream_with_the_name_of_a_topic_gets_neither_its_view_nor_its_writes(broker, page):
    create_topic(broker, "HIDDEN", [{"own": 1}])
    query(broker, "CREATE STREAM hidden (ROWKEY BYTES KEY, ROWVAL BYTES) WITH (KAFKA_TOPIC='elsewhere', PARTITIONS=1, FORMAT='KAFKA')")
    page.go(topic="HIDDEN")
    page.click("", "summary.record")
    page.click("Send again")
    page.click("Send")
    page.expect(".preview", ['{"own": 1}'] * 2)
    page.click("Close")
    page.click("Query with SQL")
    page.click("Run")
    page.expect(".result td", ["NULL", 1] * 2)
    page.click("HIDDEN", ".names > :last-child summary")
    page.find("aside button", "own")


# ---- groups ----

def test_a_reset_changes_the_offsets_only_after_its_preview(broker, page):
    create_topic(broker, "lagging", "abcde")
    commit(broker, HOSTILE, "lagging", 3)
    page.go(groups="")
    page.click(HOSTILE)
    page.click("Reset offsets")
    page.click("Preview")
    page.expect("dialog td", ["lagging", 0, 3, 0, -3])
    assert committed(broker, HOSTILE) == [3]
    page.click("Reset 1 offset")
    page.expect(".tiles > :first-child strong", [5])
    assert committed(broker, HOSTILE) == [0]


@pytest.mark.soak
def test_each_kind_of_reset_has_its_own_preview(broker, page):
    create_topic(broker, "rewound", [Record("old", timestamp=1), *"bcde"])
    commit(broker, "--execute", "rewound", 3)
    page.go(group="--execute")
    page.click("Reset offsets")
    page.choose("Topic", "rewound")
    for target, offset, *typed in (("The end", 5), ("A time", 1), ("An offset", 4, "Offset", "4"), ("A shift", 2, "Shift", "-1")):
        page.choose("Reset to", target)
        assert page.texts("dialog table") == []
        if typed:
            page.type(*typed)
        page.click("Preview")
        page.expect("dialog td:nth-child(4)", [offset])
    assert committed(broker, "--execute") == [3]


@pytest.mark.soak
def test_a_reset_of_one_partition_leaves_the_others(broker, page):
    create_topic(broker, "stuck", [Record("a", partition=0), Record("b", partition=1)], partitions=2)
    commit(broker, "stuck", "stuck", 0)
    page.go(group="stuck")
    page.click("Reset offsets")
    for label, option in (("Topic", "stuck"), ("Partition", "1"), ("Reset to", "The end")):
        page.choose(label, option)
    page.click("Preview")
    page.click("Reset 1 offset")
    page.wait_for_texts("The offsets were reset")
    assert committed(broker, "stuck") == [0, 1]


# ---- SQL ----

def test_the_table_and_the_chart_move_with_a_continuous_query(broker, page):
    create_topic(broker, "counted", [Record({}, key) for key in "aab"])
    page.run_sql("SELECT ROWKEY, COUNT(*) AS n FROM counted GROUP BY ROWKEY EMIT CHANGES")
    page.expect(".result td", ["a", 2, "b", 1])
    page.expect(".state", ["Live"])
    page.click("Chart")
    produce(broker, "counted", [Record({}, "b")] * 2)
    page.expect(".chart title", ["a: 2", "b: 3"])
    page.click("Stop")
    page.expect(".state", ["Stopped"])


def test_cells_and_charts_follow_the_types_of_the_columns(page):
    page.run_sql("SELECT FROM_UNIXTIME(86400500), CAST('1970-01-03' AS DATE), ARRAY[9007199254740993], 1.10, '7'")
    page.expect(".result td", ["1970-01-02 00:00:00.500", "1970-01-03", "[9007199254740993]", "1.10", 7])
    assert page.texts(".result th small") == ["timestamp", "date", "array", "decimal", "string"] and page.texts("td.right") == ["1.10"]
    page.click("Chart")
    page.expect(".chart title", ["[9007199254740993] at 1970-01-02 00:00:00.500: 1.1"])


def test_a_link_only_fills_the_editor(page):
    page.go(sql="SELECT 9007199254740993, TO_BYTES('00ff', 'hex'), NULL, 0.5")
    page.find("aside input")
    assert page.texts(".status") == []
    page.click("Run")
    page.expect(".result td", [9007199254740993, "0x00ff", "NULL", 0.5])


@pytest.mark.soak
def test_an_error_is_marked_at_its_place(page):
    page.run_sql("SELECT 'é😀',\n  nowhere, 1")
    page.expect(".editor mark", ["nowhere"])
    assert "nowhere" in page.texts("[role=alert]")[0]


@pytest.mark.soak
@pytest.mark.parametrize("sql, points", [
    ("SELECT 0", 1), ("SELECT EXPLODE(ARRAY['a', NULL, 'c', 'd']), EXPLODE(ARRAY[-5e0, 1e-320, 1e299, CAST('Infinity' AS DOUBLE)])", 3),
    ("SELECT NOW(), -1", 1), ("SELECT CAST(NULL AS TIMESTAMP), 1", 0), ("SELECT 'a', 'b'", 0)])
def test_a_chart_has_valid_coordinates_for_any_values(page, sql, points):
    page.run_sql(sql)
    page.expect(".state", ["Done"])
    page.click("Chart")
    assert len(page.texts(".chart title")) == points and "NaN" not in page.evaluate("document.querySelector('.chart').innerHTML")


@pytest.mark.soak
def test_a_chart_says_what_it_leaves_out(page):
    for columns, count, words in (("'bar ' || CAST(i AS STRING), i", 40, "40 largest of 50 rows"), ("now(), 's' || CAST(i AS STRING), i", 8, "first 8 of 50 series")):
        page.run_sql(f"WITH n AS (SELECT EXPLODE(GENERATE_SERIES(1, 50)) AS i) SELECT {columns} FROM n")
        page.expect(".state", ["Done"])
        page.click("Chart")
        page.wait_for_texts(words)
        assert len(page.texts(".chart title")) == count


@pytest.mark.soak
def test_a_long_cell_opens_in_a_dialog(page):
    page.run_sql("SELECT RPAD('<b>', 203, '0')")
    page.expect(".state", ["Done"])
    page.click("<b>")
    page.expect("dialog .bytes", ["<b>" + "00" * 100])


@pytest.mark.soak
def test_an_endless_result_is_stopped_with_a_notice(page):
    page.run_sql(f"SELECT a.i FROM {ENDLESS}")
    page.wait_for_texts("Stopped", "the first 10,000 rows", "more rows than the page can hold")


@pytest.mark.soak
def test_each_example_runs_on_the_opened_topic(broker, page, tmp_path):
    page.visit(Ui(tmp_path, broker, "--service-id=examples").url)
    page.find("main table")
    create_topic(broker, "an-example", [Record({"order": 1}, "k")])
    page.go(sql="")
    page.click("an-example")
    page.find("aside button", "order")
    for example in page.texts(".query option")[1:]:
        page.choose("", example, ".query select")
        assert "an-example" in page.texts(".editor pre")[0]
        page.click("Run")
        page.expect(".state", ["Live" if "live" in example else "Done"])


# ---- streams, tables and persistent queries ----

def test_a_query_outlives_the_page_and_is_paused_resumed_and_terminated_there(broker, page, topic, tmp_path):
    service, state, lag = f"--service-id={topic}", *(f".query-list td:nth-child({i})" for i in (2, 4))
    create_topic(broker, topic, [{"n": 1}, "no JSON"])
    first = Ui(tmp_path / "first", broker, service)
    page.visit(first.url)
    page.find("main table")
    page.run_sql(f"CREATE STREAM s (n INT) WITH (KAFKA_TOPIC='{topic}'); CREATE STREAM lasting AS SELECT * FROM s")
    page.find("aside summary", "LASTING")
    first.stop()
    page.visit(Ui(tmp_path, broker, service).url)
    page.click("Streams")
    page.expect(state, ["waiting"])
    page.wait_for_texts("server is running")
    server = Server(tmp_path / "server", broker, service)
    page.expect(f"{state}, .counts .tag, .problem", ["1 skipped", "running"])
    page.wait_for_texts(f":{server.port}")
    page.click("Pause")
    page.expect(f"{state}, {lag}", ["paused", 0])
    page.click("Resume")
    page.expect(state, ["running"])
    page.click("Terminate")
    assert len(query(broker, "SHOW QUERIES", service)) == 1
    page.click("Terminate")
    page.expect(f"{state}, dialog", [])
    assert query(broker, "SELECT * FROM lasting", service) == [{"N": 1}]


def test_the_list_of_queries_shows_failed_and_late_rows(broker, page, topic, tmp_path):
    """The query's dialog leads to their lines in the processing log."""
    service = f"--service-id={topic}"
    create_topic(broker, topic, [{"n": 1, "at": 90_000}, {"n": 0, "at": 90_000}, {"n": 1, "at": 1}, {"n": 1, "at": 2}])
    server = Server(tmp_path / "server", broker, service)
    query(broker, f"""CREATE STREAM s (n INT, at BIGINT) WITH (KAFKA_TOPIC='{topic}', TIMESTAMP='at');
        CREATE TABLE sums WITH (KAFKA_TOPIC='{topic}.out') AS SELECT SUM(1 / n) FROM s WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 0 SECONDS)""",
          service)
    page.visit(Ui(tmp_path, broker, "--sql-server", server.url).url)
    page.click("Streams")
    page.expect(".counts .tag", ["1 failed", "2 late"])
    page.click("CTAS_SUMS", "button")
    page.find("dialog a", "Query the processing log")


@pytest.mark.soak
def test_a_read_only_page_lists_the_catalog_of_its_sql_server_as_text(broker, page, topic, tmp_path):
    create_topic(broker, topic, [Record({"n": 1}, "k")])
    server, name = Server(tmp_path / "server", broker, f"--service-id={topic}"), f"`{HOSTILE}```"
    query(broker, f"CREATE TABLE {name} WITH (KAFKA_TOPIC='{topic}.out') AS SELECT n AS {name}, COUNT(*) AS c FROM {topic} GROUP BY n",
          "--server", server.url)
    page.visit(Ui(tmp_path, broker, "--read-only", "--sql-server", server.url).url)
    page.click("Streams")
    page.click(HOSTILE)
    page.expect("dialog td", [HOSTILE + "`", "BIGINT", "primary key", "C", "BIGINT", "value"])
    assert len(page.texts(".query-list td button")) == 1 and page.texts("img") == []
    page.go(topic=topic, search="k")
    page.click("", "summary.record")
    page.expect(".leaf", ["n: 1"])


# ---- the cluster ----

def test_a_hostile_client_is_shown_as_text(broker, page, topic):
    """Its id appears in the load, in the events and in a quota, where it can neither run nor reverse its neighbors."""
    name, shown = f"{HOSTILE}\u202e", f"{HOSTILE}‹U+202E›"
    broker.weir("configs", "--alter", "--client", name, "--add-config", "producer_byte_rate=5000000")
    admin = clients.admin(broker, {"client.id": name})
    admin.create_topics([NewTopic(topic, 1, 1)])[topic].result(LIMIT)
    for view, text in (({"load": "onerror"}, shown), ({"users": "", "tab": "Quotas"}, shown),
                       ({"events": "", "topic": topic}, "<img src=x onerror=alert(1)>")):  # the broker has escaped the rest
        page.go(**view)
        page.wait_for(text, lambda: admin.list_topics(timeout=LIMIT) and text in "".join(page.texts("td")))
        assert page.texts("img") == [] and "\u202e" not in page.texts("main")[0]


def test_the_page_has_the_figures_and_the_advice_of_weir_cost(node, page, tmp_path):
    create_topic(node, "clicks", ["the same words again " * 20000] * 20)
    page.visit(Ui(tmp_path, node).url)
    page.go(cost="")
    page.wait_for_texts("weir configs --alter --topic clicks --add-config compression.type=zstd", "No broker has a broker.rack")
    assert "Money" not in page.texts("th")
    page.type("GB-month on disk", "1000" + ENTER)
    money = node.json("cost", "--price-disk", 1000)["topics"][0]["moneyPerMonth"]
    page.wait_for_texts("Money", f"{money:.2f}")


def test_the_page_is_not_among_the_busiest_clients(page):
    """Its own load stands in a note below the table."""
    for view in {"overview": ""}, {"load": ""}:
        page.go(**view)
        page.wait_for_texts("Not listed: weir ui itself, with")
        assert not [text for text in page.texts("td.noted") if "weir-ui" in text]


def test_commands_in_messages_are_shown_as_code(page):
    """SQL's backticks stay."""
    assert page.evaluate("""import('/controls.js').then(({failure}) => {
        const shown = failure(new Error('no column `a`; `weir status` shows what is down'));
        return [shown.lastChild.textContent, shown.querySelector('code').textContent];
    })""") == ["no column `a`; weir status shows what is down", "weir status"]


def test_a_lower_bound_of_a_lag_is_marked(page):
    assert page.evaluate("""Promise.all([import('/groups.js'), import('/shared/format.js')]).then(([{totalLag}, {lagText}]) =>
        [[1200, 0], [1200, null], [0, null]].map(lags => lagText(totalLag(lags.map(lag => ({currentOffset: 1, lag}))))))""") == ["1,200", "≥ 1,200", "–"]


def test_new_events_join_the_list_and_each_appears_once(broker, page, topic):
    create_topic(broker, topic)
    page.go(events="", topic=topic, kind="change")
    page.wait_for_texts("created topic")
    broker.weir("configs", "--alter", "--topic", topic, "--add-config", "retention.ms=12345")
    page.wait_for_texts("retention.ms=12345")
    assert [text.split(") ")[1][:7] for text in page.texts("td.story")] == ["changed", "created"]


def test_a_live_part_runs_one_round_at_a_time_and_only_while_it_is_seen(page):
    """The test has its own timers and says whether the tab is hidden, so it needn't wait. Each step reports how many rounds have begun."""
    assert page.evaluate("""import('/live.js').then(async ({keepRefreshing}) => {
        const leave = new AbortController(), timers = [], counts = [], realTimeout = setTimeout;
        let rounds = 0, endRound, hidden = false;
        const hide = value => (hidden = value, document.dispatchEvent(new Event('visibilitychange')));
        async function step(act) {
            act();
            for (let i = 0; i < 3; i++) {
                await new Promise(done => realTimeout(done));
                timers.splice(0).forEach(fire => fire());
            }
            counts.push(rounds);
        }
        Object.defineProperty(document, 'hidden', {get: () => hidden, configurable: true});
        window.setTimeout = fire => timers.push(fire);
        await step(() => keepRefreshing(() => new Promise(done => (rounds++, endRound = done)), leave.signal));
        await step(() => endRound());
        await step(() => (hide(true), endRound()));
        await step(() => hide(false));
        await step(() => (leave.abort(), endRound()));
        window.setTimeout = realTimeout;
        delete document.hidden;
        return counts;
    })""") == [1, 2, 2, 3, 3]


def test_the_overview_and_the_live_views_name_a_node_that_is_down(page, tmp_path):
    cluster = Cluster(tmp_path, (CONTROLLER, BROKER, BROKER)).start()
    clients.create_topic(cluster, "alone", assignment=[[2], [3]])
    page.visit(Ui(tmp_path, cluster.node(2)).url)
    page.wait_for_texts("Everything works 2 brokers", "Controller 1\nactive controller")
    cluster.node(3).stop()
    page.expect(".broker .tag", ["active controller", "up", "down"])
    page.wait_for_texts("nobody can write or read", "Node 3 is missing: it is down")
    page.click("alone", ".problem a")
    page.wait_for_texts("2 partitions with 1 replica")
    for view in "Load", "Events", "Topics", "Users":
        page.go(**{view.lower(): ""})
        page.wait_for_texts("Node 3 is missing: it is down")


def test_the_rights_of_the_charts_user_suffice_and_a_missing_right_is_named(page, tmp_path):
    """The user begins with the chart's ACLs for topics and groups, and then also gets those for the cluster."""
    def grant(acls):
        for acl in acls:
            cluster.weir("acls", "--add", "--allow-principal", "User:honest", *acl.split(), *admin)

    template = (ROOT / "deploy/kubernetes/templates/_users.tpl").read_text()
    of_cluster, *others = re.findall(r'"(.*)"', re.search(r"(?s)\$reads := list(.*?)}}", template)[1])
    cluster = new_cluster(tmp_path, 1).start()
    admin = login(cluster, "admin")
    cluster.weir("topics create orders", *admin)
    cluster.weir("configs", "--alter", "--user", "ann", "--add-config", "SCRAM-SHA-512=[password=hunter2]", *admin)
    cluster.weir("configs", "--alter", "--user", "bob", "--add-config", "producer_byte_rate=5000000", *admin)
    cluster.weir("consumer-groups", "--reset-offsets", "--group=billing", "--topic=orders", "--to-earliest", "--execute", *admin)
    grant(others)
    page.visit(Ui(tmp_path, cluster, *login(cluster, "honest")).url)
    page.wait_for_texts("This user may not describe the cluster", "You may see 1 group")
    for view in {"load": ""}, {"events": ""}, {"users": ""}, {"users": "", "tab": "ACLs"}, {"topics": ""}:
        page.go(**view)
        page.wait_for("the view names the right", lambda: "describe on the cluster" in "".join(page.texts(".problem")).lower())
    page.find("td a", "orders")

    grant([of_cluster])
    for view, *texts in (({"overview": ""}, "Everything works", "free", "You may see 1 group", "weir ui itself", "User:honest"),
                         ({"load": "", "tab": "users"}, "honest"), ({"events": "", "user": "admin"}, "set the password of user ann"),
                         ({"topics": "orders"}, "0 B"), ({"groups": ""}, "billing"), ({"users": ""}, "SCRAM-SHA-512", "bob"),
                         ({"user": "honest"}, "Describe, Describe configs\tThe cluster"), ({"user": "bob"}, "producer_byte_rate 5 MB/s")):
        page.go(**view)
        page.wait_for_texts(*texts)
        assert page.texts(".problem.banner") == [] and "hunter2" not in page.texts("main")[0]


# ---- the server ----

def test_the_secret_leaves_the_address_bar(ui, page):
    page.visit(ui.url)
    page.wait_for("the address has no secret", lambda: ui.secret not in page.evaluate("location.href"))
    page.find("main table")


@pytest.mark.soak
def test_a_read_only_page_has_no_controls_that_change_the_cluster(broker, page, tmp_path):
    create_topic(broker, "guarded", ["kept"])
    commit(broker, "guards", "guarded", 0)
    page.visit(Ui(tmp_path, broker, "--read-only").url)
    for view, text in (({"topic": "guarded"}, "kept"), ({"group": "guards"}, "Committed"), ({"topics": ""}, "guarded"),
                       ({"topic": "guarded", "tab": "Settings"}, "retention.ms")):
        page.go(**view)
        page.wait_for_texts("read-only", text)
        assert not {"Write a record", "Reset offsets", "Create a topic", "Change"} & set(page.texts("button"))


@pytest.mark.soak
def test_the_page_explains_a_wrong_secret_a_missing_topic_and_a_lost_server(broker, page, tmp_path):
    create_topic(broker, "watched")
    ui = Ui(tmp_path, broker)
    page.visit(ui.url.replace(ui.secret, ui.secret[::-1]))
    page.wait_for_texts("Open the address that")
    page.visit(ui.url)
    page.find("main table")
    page.go(topic="missing")
    page.wait_for_texts("missing", "Try again")
    page.go(topic="watched", **{"from": "live"})
    page.expect(".state", ["Live"])
    ui.stop()
    page.wait_for_texts("Failed", "doesn't answer")


@pytest.mark.soak
def test_the_page_says_what_its_user_may_not_read(page, tmp_path):
    node = Node(tmp_path / "node", ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                                    "allow.everyone.if.no.acl.found=true"]).start()
    create_topic(node, "private", ["hidden"])
    node.weir("acls", "--add", "--allow-principal", "User:ANONYMOUS", "--operation", "Describe", "--topic", "private")
    page.visit(Ui(tmp_path, node).url)
    for tab in ("Records", "Settings"):
        page.go(topic="private", tab=tab)
        page.find("[role=alert]")
        assert "TOPIC_AUTHORIZATION_FAILED" in page.texts("[role=alert]")[0]


# ---- pictures ----

def shop_orders():
    """The orders of the last 45 minutes."""
    rng, start = random.Random(1), (int(time.time()) // 60 - 44) * MINUTE
    for minute in range(45):
        rates = {"paid": 60 + minute + 14 * math.sin(minute / 4), "shipped": 35 + minute / 2,
                 "failed": 5 + 45 / (1 + (minute - 29) ** 2 / 3)}
        for i, status in enumerate(status for status, rate in rates.items() for _ in range(int(rate))):
            order = {"id": 1000 * minute + i, "customer": f"c{rng.randint(1, 9)}", "status": status, "total": rng.randint(900, 9000) / 100,
                     "items": [{"product": rng.choice(["tea", "coffee", "cocoa"]), "quantity": rng.randint(1, 5)}]}
            yield Record(order, str(order["id"]), timestamp=start + minute * MINUTE + i, headers={"source": "web"})


@pytest.mark.soak
def test_each_view_fits_a_desktop_and_a_phone(broker, page, tmp_path):
    """The pictures go to build/results. To renew that of docs/sql.md, run this test alone, and copy sql.png from there to docs."""
    def check(name, *texts):
        page.wait_for_texts(*texts)
        for width in page.screens(f"ui-{name}"):
            assert page.evaluate("document.documentElement.scrollWidth") <= width
        assert page.evaluate("[...document.querySelectorAll('input, select, textarea')].every(e => e.labels.length || e.ariaLabel)")

    create_topic(broker, "orders", shop_orders(), partitions=3)
    create_topic(broker, "customers", config={"cleanup.policy": "compact"})
    for group in ("billing", "shipping"):
        commit(broker, group, "orders", 1500)
    consumer = clients.consumer(broker, {"group.id": "shipping"})
    consumer.subscribe(["orders"])
    assert consumer.poll(LIMIT)

    page.evaluate("document.body.style.fontFamily = 'Inter, system-ui'")  # docs/status.png has the font of Debian's fonts-inter
    for name, view, text in (("overview", {"overview": ""}, "Broker 1"), ("load", {"load": ""}, "rdkafka"),
                             ("cost", {"cost": ""}, "Notes"), ("events", {"events": ""}, "created topic"), ("users", {"users": ""}, "ANONYMOUS"),
                             ("topics", {"topics": ""}, "orders"), ("partitions", {"topic": "orders", "tab": "Partitions"}, "End offset"),
                             ("settings", {"topic": "orders", "tab": "Settings"}, "retention.ms"),
                             ("readers", {"topic": "orders", "tab": "Groups"}, "billing"), ("groups", {"groups": ""}, "billing"),
                             ("group", {"group": "shipping"}, "rdkafka")):
        page.go(**view)
        check(name, text)
    page.go(group="billing")
    page.click("Reset offsets")
    page.click("Preview")
    check("reset", "Reset 3 offsets")
    page.go(topic="orders", search='"id": 4400')
    page.expect(".state", ["Done"])
    page.click("", "summary.record")
    check("records", "source")
    page.click("Write a record")
    check("write")
    create_topic(broker, "payments", [{"amount": 1}, "no JSON"])
    create_topic(broker, "returns", [{"id": 1}])
    query(broker, """CREATE STREAM payments (id STRING KEY, amount DECIMAL(9, 2), card STRUCT<brand STRING, expires DATE>);
        CREATE STREAM large_payments AS SELECT * FROM payments WHERE amount > 100;
        CREATE STREAM refunds AS SELECT * FROM returns;
        CREATE TABLE hourly_sales AS SELECT customer, SUM(total) AS total FROM orders WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY customer""")
    broker.weir("topics", "--delete", "--topic", "returns")
    page.go(streams="")
    check("waiting", "server is running")
    Server(tmp_path / "server", broker)
    page.find(".counts .tag")
    check("streams", "Last error")
    page.click("CSAS_LARGE")
    check("query", "processing log")
    page.click("Close")
    page.click("PAYMENTS")
    check("columns", "AMOUNT")
    page.run_sql("SELECT id, totl FROM orders")
    check("error", "Failed")
    page.run_sql("SELECT customer, COUNT(*) AS orders, ROUND(SUM(total), 2) AS revenue\nFROM orders GROUP BY customer ORDER BY revenue DESC")
    check("table", "Done")
    page.click("Chart")
    check("bars")
    page.run_sql("SELECT WINDOWSTART AS minute, status, SUM(total) AS revenue\nFROM orders WINDOW TUMBLING (SIZE 1 MINUTE)\n"
                 "GROUP BY status\nEMIT CHANGES")
    page.click("orders")
    page.click("Chart")
    check("lines", "Live", "135 rows", "items")
    page.set_screen(1160, "light", height=710, scale=1.5)
    page.save_picture("sql")
    page.set_screen(1200, "light")


# ---- schemas ----

def test_a_subject_shows_its_versions_and_their_differences(broker, page):
    """Neither a name nor a schema can become a flag or HTML."""
    subject, added = "--" + HOSTILE, {"name": "age", "type": "int", "doc": HOSTILE, "default": 0}
    first = register(broker, subject, user(NAME, AGE))
    register(broker, subject, user(NAME, added))
    page.click("Schemas")
    page.click(subject)
    page.wait_for_texts("2 versions, compatibility BACKWARD", json.dumps(added))
    page.choose("Compare with", f"1 (id {first})")
    page.expect("del, ins", [json.dumps(AGE), json.dumps(added)])
    for width in page.screens("ui-schema"):
        assert page.evaluate("document.documentElement.scrollWidth") <= width


def test_records_are_shown_decoded_and_sent_again_as_bytes(broker, page, topic):
    """One that can't be decoded has the reason."""
    data = framed(register(broker, f"{topic}-value", user(NAME)), b"\6Ann")
    create_topic(broker, topic, [Record(framed(9999, b"\xff"), b"k"), Record(data, b"\0\0\0\7")])
    page.go(topic=topic)
    page.expect(".record .key", ["7", "k"])
    page.click('{"name":"Ann"}', ".preview")
    page.click("hex", ".preview")
    page.wait_for_texts("can't be decoded: schema 9999")
    page.expect(".details .value > button", ["Send again"] * 2)
    page.save_picture("ui-decoded")
    page.click("Send again")
    page.click("Send", "button")
    page.expect(".record .key", ["7", "7", "k"])
    original, copy = query(broker, f"SELECT ROWKEY_BYTES, ROWVALUE_BYTES FROM {topic} WHERE ROWOFFSET > 0")
    assert copy == original


def test_records_are_listed_as_bytes_while_the_registry_is_down(broker, page, topic, tmp_path):
    """The page knows this failure by the words of its message."""
    create_topic(broker, topic, [framed(1, b"\6Ann")])
    page.visit(Ui(tmp_path, broker, "--schema-registry=http://127.0.0.1:1").url)
    page.find("main table")
    page.go(topic=topic)
    page.click("hex 00 00 00 00 01 06", ".preview")
    page.wait_for_texts("The records aren't decoded: ", "Send again")
    page.choose("Show", "Live")
    page.expect(".state", ["Live"])
    produce(broker, topic, [framed(1, b"\6Bob")])
    page.wait_for_texts("can't fetch schema 1")


def test_a_silent_registry_blocks_no_other_request(broker, page, topic, tmp_path):
    """The topics appear while a request for the subjects still waits."""
    registry = FakeRegistry(lambda path: None)
    create_topic(broker, topic)
    page.visit(Ui(tmp_path, broker, registry.flag).url)
    page.find("main table")
    page.evaluate("void import('/api.js').then(api => api.call('subjects', {})).catch(() => window.hasEnded = true)")
    page.wait_for("the registry is asked", lambda: registry.paths)
    page.go(topics=topic)
    page.find("a", topic)
    assert not page.evaluate("window.hasEnded")
