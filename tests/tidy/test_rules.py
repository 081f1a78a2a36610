"""Each rule finds what it should, and leaves alone what it should."""
import pytest

from harness.process import run
from tidy import rules

OWNED = """struct log_job {
    int shared;
    /* ---- jobs.c's own ---- */
    int one, two; /* int three; */
    char four[N_MAX];
};
struct holder {
    struct log_job job;
};
"""
LONG = "int f(void)\n{\n" + "    g();\n" * 70 + "}\n"


def including(path, header):
    return {path: f'#include "{header}"\n'}


# rule, files, what must be found: a part of each problem, in any order
CASES = [
    (rules.check_python, {"tests/test_a.py": "def test_a():\n    len([]) == 1\n\n\ndef test_a():\n    assert (False, 'why')\n",
                          "proto/b.py": "print(nothing)\n", "proto/c.py": "print( 'layout' ) ; print(\"is free\")\n"},
     ["test_a.py:2:5: B015", "test_a.py:5:5: F811", "test_a.py:6:5: F631", "b.py:1:7: F821"]),
    (rules.check_settings, {"config/config.def": 'BROKER(a, "a", INT, "1", LOW, READ_ONLY, ANY, WORKS, "A.")\n'
                                                 'BROKER(b, "b", INT, "1", LOW, READ_ONLY, ANY, WORKS, "B.")\n'
                                                 'BROKER(c, "c", INT, "1", LOW, READ_ONLY, ANY, IDLE("x"), NULL)\n'
                                                 'BROKER(d, "d", INT, "1", LOW, READ_ONLY, ANY, WORKS, "D.")\n'
                                                 'TOPIC(d, "d", INT, "1", LOW, DYNAMIC, ANY, WORKS, "D.")\n'
                                                 'SYNONYM(T_d, C_d, 1)\n',
                            "broker/x.c": "x = config_int(c, C_a) + setting_int(s, T_d);\n"}, ["b is said to work"]),
    *((rules.check_order, including(path, header), ["doesn't stand above"]) for path, header in [
        ("base/a.c", "proto/wire.h"), ("base/a.c", "proto/schema/Produce.h"), ("log/a.c", "metadata/a.h"), ("metadata/a.c", "log/a.h"),
        ("net/a.c", "broker/node/a.h"), ("net/a.c", "config/a.h"), ("net/a.c", "net/http/a.h"), ("cluster/a.c", "net/a.h"),
        ("broker/api/a.c", "tests/a.h"), ("broker/request/a.c", "broker/api/a.h"), ("broker/control/voters/a.c", "broker/data/storage/a.h"),
        ("broker/data/storage/a.c", "broker/data/replica/a.h"), ("tools/client/a.c", "tools/admin/a.h"),
        ("sql/syntax/a.c", "sql/engine.h"), ("sql/server/a.c", "tools/cli/a.h"), ("sql/a.c", "broker/node/a.h"), ("broker/api/a.c", "sql/a.h")]),
    *((rules.check_order, including(path, header), []) for path, header in [
        ("broker/api/a.c", "proto/schema/Produce.h"), ("broker/api/a.c", "broker/api/b.h"), ("broker/server/a.c", "broker/control/voters/a.h"),
        ("tools/a.c", "tools/lab/a.h"), ("tests/a.c", "broker/api/a.h"), ("base/a.c", "sys/stat.h")]),
    *((rules.check_conditionals, {"log/a.c": f"f();\n{code}\n"}, ["a.c:2 has a nested ?:"]) for code in [
        "x = a ? 1 : b ? 2 : 3;", "x = a ? f(b ? 1 : 2, 0) : 3;", "return (a ? b : c) ? 1 : 2;", "f(0, g() ?: h() ?: i());"]),
    *((rules.check_conditionals, {"log/a.c": code}, []) for code in [
        "f(a ? 1 : 2, b ? 3 : 4);", "if (a ? b : c)\n return d ? 1 : 2;", "x = a ? \"why?\" : \"\"; /* a ? b ? c */", "x = a ? '?' : 0;"]),
    (rules.check_order, {"broker/a.c": "", "tools/new/a.c": ""}, ["broker/a.c lies in no folder", "tools/new/a.c lies in no folder"]),
    (rules.check_walls, including("broker/services/group/a.c", "broker/control/voters/a.h"), ["nothing of the control plane"]),
    *((rules.check_walls, including(f"broker/data/replica/{path}", f"broker/data/replica/{header}"), found) for path, header, found in [
        ("a.c", "repair/a.h", ["only through hooks.h"]), ("a.h", "tier/a.h", ["only through hooks.h"]),
        ("sources/a.c", "strays/a.h", ["only through hooks.h"]), ("tier/a.c", "repair/repair.h", ["shares only the reader"]),
        ("tier/a.c", "repair/replica_reader.h", []), ("tier/a.c", "hooks.h", []), ("repair/a.c", "tier/a.h", [])]),
    (rules.check_walls, including("tools/health/a.c", "broker/server/a.h"), ["only the commands that set up a node"]),
    (rules.check_walls, including("tools/node/a.c", "broker/node/a.h"), ["only broker/server"]),
    (rules.check_walls, including("tools/node/a.c", "broker/server/a.h"), []),
    (rules.check_walls, including("sql/once/a.c", "log/a.h"), ["SQL is a client"]),
    (rules.check_walls, including("base/text/a.c", "base/io.h"), ["is pure"]),
    (rules.check_walls, including("base/containers/a.c", "base/fairness/a.h"), ["is pure"]),
    (rules.check_walls, including("net/a.c", "log/log.h"), ["know no log"]),
    (rules.check_walls, including("cluster/a.c", "base/io.h"), ["is pure"]),
    (rules.check_node_calls, {"broker/api/a.c": "client_new(&o, &c);\nliveness_client_new(n);\n", "broker/peer/a.c": "client_new(&o, &c);\n",
                              "tools/a.c": "client_close(c, f, 0);\n"}, ["broker/api/a.c calls client_new"]),
    (rules.check_node_calls, {"broker/api/a.c": "ms = RETRY_MS << tries;\n", "broker/api/b.c": "s->wait_ms = 2 * s->wait_ms;\n",
                              "broker/api/c.c": "s->wait_ms = 2 * lag_ms;\n"}, ["a.c has a back-off", "b.c has a back-off"]),
    (rules.check_node_calls, {"broker/api/a.c": "user_channels_hold(c, u);"}, ["a.c has a sender"]),
    (rules.check_owners, {"log/a.h": OWNED, "log/jobs.c": "struct log_job *j;\nj->one = 1;\n",
                          "log/b.c": "q->one = q->job.shared + q->job.three + q->job.two;\n",
                          "broker/c.c": "void f(struct log_job *j)\n{\nj->four[1];\n}\nvoid g(struct other *j)\n{\nj->one;\n}\n"},
     ["log/b.c uses two", "broker/c.c uses four"]),
    (rules.check_setting_reads, {"broker/a.c": 'image_config(image, CONFIG_TOPIC, name, "a");',
                                 "broker/b.c": "image_config_slice(r->image,\n type, name, setting);",
                                 "broker/c.c": 'image_config(image,\n CONFIG_BROKER, name, "a");',
                                 "metadata/a.c": 'image_config(image, CONFIG_TOPIC, name, "a");'},
     ["broker/a.c reads", "broker/b.c reads"]),
    (rules.check_log_jobs, {"broker/data/storage/a.c": "log_lend(log, fork);", "broker/data/storage/jobs.c": "log_lend(log, fork);"},
     ["a.c calls log_lend"]),
    (rules.check_torn_declarations, {"base/a.h": "struct a {\n    bool\n        torn; /* why */\n    bool whole; /* why */\n};\n"},
     ["put the comment above bool torn;"]),
    (rules.check_log_door, {"broker/api/a.c": "log_end(partition_log(p));", "broker/services/group/a.h": "struct log *log;",
                            "broker/api/b.c": "struct log_range *r;", "broker/data/replica/a.c": "partition_log(p);"},
     ["api/a.c uses a log", "group/a.h uses a log"]),
    (rules.check_loop_calls, {"log/a.c": "x->msg.run = f;\n", "log/b.c": "loop_post(l, &x->m, x->m.run);\n",
                              "log/c.c": "loop_post(l, &x->msg, f);\njob->run(job);\n", "base/a.c": "msg->run = f;\n"},
     ["log/a.c uses a field", "log/b.c uses a field"]),
    (rules.check_node_fields, {"broker/api/a.c": "r->net->node->id = 1;\n", "broker/api/b.c": "x = node->id == 1;\n",
                               "broker/server/a.c": "node->id = 1;\n"}, ["broker/api/a.c sets node->id"]),
    (rules.check_output_format, {"tools/admin/a.c": 'if (flag_given(&t->flags, "json"))', "tools/admin/b.c": "if (rows_are_text(r))",
                                 "tools/cli/a.c": "if (rows_are_text(r))"}, ["tools/admin/a.c asks", "tools/admin/b.c asks"]),
    (rules.check_words, {"tools/a.c": "#include <regex.h>\n", "tools/b.c": '#include "base/text/regex.h"\n'}, ["tools/a.c:1 uses POSIX"]),
    (rules.check_words, {"a.c": "\nregcomp(x);\nmy_regexec(XXXX);\n", "a.py": "mark.no_sanitizer"}, ["a.c:2 uses POSIX"]),
    (rules.check_seams, {"broker/a.c": "#include <uv.h>\n"}, ["uv.h"]),
    (rules.check_seams, {"proto/a.c": "#  include <zstd.h>\n"}, ["zstd.h"]),
    (rules.check_seams, {"broker/a.c": "#include <raft.h>\n"}, ["raft.h"]),
    (rules.check_seams, {"broker/api/a.c": "#include <openssl/ssl.h>\n"}, ["openssl/ssl.h"]),
    (rules.check_seams, {"tools/a.c": "#include <librdkafka/rdkafka.h>\n"}, ["librdkafka"]),
    (rules.check_seams, {"schema/a.c": '#include "base/text/json_tokens.h"\n'}, ["json_tokens.h"]),
    (rules.check_seams, {"log/a.c": "#include <pthread.h>\n"}, ["pthread.h"]),
    (rules.check_seams, {"base/system/io_uv_x.c": "#include <uv.h>\n", "base/compression/codec.c": "#include <zstd.h>\n",
                         "net/tls.c": "#include <openssl/ssl.h>\n", "tests/a.c": "#include <pthread.h>\n"}, []),
    (rules.check_seams, {"tools/a.c": "#include <sys/eventfd.h>\n", "base/system/posix/a.c": "#include <linux/futex.h>\n",
                         "base/system/linux/a.c": "#include <sys/eventfd.h>\n"}, ["tools/a.c", "posix/a.c"]),
    (rules.check_systems, {"tools/a.c": "#ifdef __APPLE__\n", "base/system/io_uv.c": "#if A\n#elif defined(__linux__)\n",
                           "sql/a.c": 'f("/proc/self/exe");\n', "base/system/posix/a.c": "#ifdef __APPLE__\n",
                           "base/system/linux/a.c": 'f("/proc");\n', "net/a.c": "#ifdef HAVE_LLHTTP\n"},
     ["tools/a.c asks", "io_uv.c asks", "sql/a.c names"]),
    (rules.check_words, {"base/a.c": "/* TODO */\n"}, ["leaves work"]),
    (rules.check_words, {"base/a.c": "__attribute__((no_sanitize(\"thread\")))\n"}, ["sanitizer"]),
    (rules.check_words, {"README.md": "see /home/somebody/x\n"}, ["one machine"]),
    (rules.check_words, {"README.md": "see build/work/x, homework, ./root/y\n"}, []),
    (rules.check_lengths, {"base/a.c": LONG}, ["base/a.c f has 72 lines"]),
    (rules.check_lengths, {"base/a.c": "int x;\n" * 1001}, ["base/a.c has 1001 lines"]),
    (rules.check_dead, {"tests/lost.c": "int x;\n"}, ["tests/lost.c is used by nothing"]),
    (rules.check_dead, {"base/lost.h": "int x;\n"}, ["base/lost.h is used by nothing"]),
    (rules.check_dead, {"tests/__pycache__/x.pyc": ""}, ["tests/__pycache__/x.pyc is made from a source"]),
    (rules.check_dead, {"tests/lost.py": "x = 1\n"}, ["tests/lost.py is used by nothing"]),
    (rules.check_dead, {"tests/check.c": "", "Makefile": "x: tests/check.c\n", "base/a.c": '#include "base/a.h"\n',
                        "base/a.h": "", "tests/unit/a.c": "", "tests/b.py": "", "tests/zeta.py": "import b\nzeta"}, ["zeta.py"]),
    (rules.check_dead, {"tests/conftest.py": "", "tests/a/test_b.py": "def test_c(x):", "tests/a/recorded/b/c.txt": "",
                        "tests/a/recorded/b/c-1.diff": "", "tests/a/recorded/b/d.txt": "", "tests/a/recorded/e/c.txt": ""},
     ["b/d.txt is the recording of no test", "e/c.txt is the recording of no test"]),
    (rules.check_unused_rows, {"base/trace.def": "TRACE_ROW(used, INFO)\nTRACE_ROW(only_tested, INFO)\n", "log/a.c": "TRACE(io, used);",
                               "tests/unit/a.c": "TR_only_tested"}, ["the row only_tested"]),
    (rules.check_format, {"a.c": "int   x;\n", "b.c": "int x;\n"}, ["a.c isn't"]),
]

OBJECTS = [
    (rules.check_outside, "base/a", "#include <time.h>\nlong f(void) { return time(0); }", ["calls time"]),
    (rules.check_outside, "log/a", "#include <fcntl.h>\nint f(void) { return open(\"x\", 0); }", ["calls open"]),
    (rules.check_outside, "metadata/a", "#include <stdlib.h>\nint f(void) { return rand(); }", ["calls rand"]),
    (rules.check_outside, "broker/a", "#include <stdio.h>\nvoid f(void) { printf(\"%d\", 1); }", ["calls printf"]),
    (rules.check_outside, "broker/b", "#include <stdlib.h>\nchar *f(void) { return getenv(\"x\"); }", ["calls getenv"]),
    (rules.check_outside, "broker/c", "#define f(x) clock_##x\nlong f(gettime)(int, void *);\nlong g(void) "
                                      "{ return f(gettime)(0, 0); }", ["calls clock_gettime"]),
    (rules.check_outside, "log/b", "#include <stdlib.h>\nvoid *f(int n) { return malloc(n); }", ["calls malloc"]),
    (rules.check_outside, "base/mem", "#include <stdlib.h>\nvoid *f(int n) { return malloc(n); }", []),
    (rules.check_outside, "base/c", "#include <string.h>\nint g(char *);\nint f(char *s) { return strlen(s) + g(s); }\n"
                                    "int g(char *s) { return memcmp(s, s + 1, *s); }", []),
    (rules.check_outside, "base/system/io_uv_x", "int uv_fs_open(void);\nint f(void) { return uv_fs_open(); }", ["uv_fs_open"]),
    (rules.check_outside, "base/system/io_uv_y", "int open(void);\nint f(void) { return open(); }", []),
    (rules.check_globals, "base/a", "int counter = 1;", ["writable global, counter"]),
    (rules.check_globals, "base/b", "int counter;", ["writable global, counter"]),
    (rules.check_globals, "base/c", "int f(void) { static int n; return n++; }", ["writable global, n"]),
    (rules.check_globals, "base/d", "_Thread_local int n;", ["writable global, n"]),
    (rules.check_globals, "base/e", "static const char *const names[] = {\"a\", \"b\"}; const int k = 3;\n"
                                    "const char *f(int i) { return names[i]; }", []),
]


def name_of_rule(value):
    return value.__name__ if callable(value) else ""


def write(root, files):
    for path, text in files.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_text(text)


def assert_found(found, expected):
    assert len(found) == len(expected) and all(any(part in violation for violation in found) for part in expected), found


@pytest.mark.parametrize("rule, files, expected", CASES, ids=name_of_rule)
def test_rule_about_sources(rule, files, expected, tmp_path):
    """Each lint rule for source files reports exactly the expected violations in small sample files."""
    write(tmp_path, files)
    assert_found(list(rule(tmp_path, list(files))), expected)


@pytest.mark.parametrize("rule, path, text, expected", OBJECTS, ids=name_of_rule)
def test_rule_about_objects(rule, path, text, expected, tmp_path):
    """Each lint rule for object files reports exactly the expected violations in a small compiled sample."""
    write(tmp_path, {"a.c": text})
    run("gcc", "-w", "-O1", "-fPIE", "-fdata-sections", "-c", "a.c", cwd=tmp_path)
    assert_found(list(rule({path: tmp_path / "a.o"})), expected)


def test_each_rule_has_a_case_that_it_refuses():
    """No rule passes only because it matches nothing."""
    refusing = {case[0].__name__ for case in CASES + OBJECTS if case[-1]}
    assert refusing == {name for name in vars(rules) if name.startswith("check_")}
