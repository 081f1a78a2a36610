"""Rules that a machine can check. Each function yields the violations in some files below a root, or in some objects."""
import os
import re
import subprocess

from harness import ROOT
from harness.cache import pypi_environment

FUNCTION_MAX, FILE_MAX, COLUMNS = 70, 1000, 110
RUFF = "ruff==0.17.9"

# The parts of each folder, from the lowest to the highest. A part includes only from itself and from those before it. Parts that are joined
# by | stand side by side: neither includes the other. A dot stands for the files that lie directly in the folder.
ORDER = {
    "": "base proto schema|log|metadata quorum|config|net|cluster bucket broker|sql tools tests|deploy",
    "schema": ". avro|protobuf|json",
    "net": ". sasl client|http",
    "bucket": "store format audit sweep|restore",
    "broker": "node events security request peer control data services monitor api server",
    "broker/control": "voters liveness balancer controller registration",
    "broker/data": "storage replica",
    "broker/services": "step coordinator transaction|telemetry|registry group share backup",
    "broker/services/share": "state leader|group",
    "broker/services/registry": "state calls rest|validation .",
    "tools": "cli client node admin groups reassign schemas health roll dump metadata backup migrate lab ui console .",
    "sql": "common types syntax functions expression formats once|flow running catalog service flink statements . server|client",
}
# What the order would allow, but these files may not include: why.
WALLS = [(r"broker/(data|services)/.*", r"broker/control/.*", "the data plane includes nothing of the control plane"),
         (r"broker/data/replica/(?!repair/|tier/|strays/).*", r"broker/data/replica/(repair|tier|strays)/.*",
          "the replica's core reaches the parts above it only through hooks.h"),
         (r"broker/data/replica/tier/.*", r"broker/data/replica/repair/(?!replica_reader\.h).*",
          "tiered storage shares only the reader of other replicas with the repair"),
         (r"tools/(?!node/|lab/|migrate/).*", r"broker/.*", "only the commands that set up a node include the broker"),
         (r"tools/(node|lab|migrate)/.*", r"broker/(?!server/).*", "a command includes only broker/server"),
         (r"sql/.*", r"(log|quorum|config|cluster|bucket)/.*", "SQL is a client of the cluster, and knows nothing of a node's insides"),
         (r"(net|cluster)/.*", r"log/.*", "the network and the view of a cluster know no log"),
         (r"(cluster|schema|base/text|base/containers|base/crypto)/.*", r"base/(io|call|pool|trace)\.h", "this folder is pure"),
         (r"base/(text|containers|crypto)/.*", r"base/(compression|fairness|system)/.*", "this folder is pure")]
PURE = ("base", "proto", "schema", "log", "metadata", "quorum", "config", "net", "cluster", "bucket", "broker")
PRODUCT = (*PURE, "sql", "tools")
GENERATED = {"quorum.pb-c.h": "proto", "otlp.pb-c.h": "proto"}

# Headers that one place alone includes.
SEAMS = [(r"uv\.h|uv/.*", r"base/system/.*"),
         (r"linux/.*|sys/(epoll|eventfd|timerfd|signalfd|inotify|sendfile|xattr|prctl|syscall|sysinfo|vfs)\.h", r"base/system/linux/.*"),
         (r"endian\.h|malloc\.h|sys/random\.h", r"base/libc\.h|base/system/linux/.*"),
         (r"base/system/(system|threads)\.h", r"base/system/.*|sql/.*|tools/.*"),
         (r"semaphore\.h", r"tests/.*"),
         (r"raft\.h|raft/.*", r"quorum/.*"),
         (r"zstd\w*\.h|lz4\w*\.h|snappy\S*\.h|zlib\.h|xxhash\.h|isa-l\.h|isa-l/.*|igzip\w*\.h|crc\.h", r"base/compression/codec\w*\.c"),
         (r"pcre2\.h", r"base/text/regex\.c"),
         (r"base/text/json_tokens\.h", r"base/text/json_(doc|scan)\.c|sql/formats/json\.c"),
         (r"llhttp\.h|http_parser\.h", r"net/http/reader\.c"),
         (r"nghttp2/.*", r"net/http/http2\.c"),
         (r"protobuf-c/.*", r"proto/protobuf\.h"),
         (r"quorum\.pb-c\.h", r"quorum/message_kinds\.h"),
         (r"file_descriptor\.pb-c\.h", r"schema/protobuf/model\.h"),
         (r"otlp\.pb-c\.h", r"broker/services/telemetry/payload\.c"),
         (r"openssl/.*", r"net/tls\w*\.[ch]|base/crypto/crypto\w*\.c"),
         (r"gssapi/.*|krb5.*", r"base/system/io_uv_kerberos\.c"),
         (r"curl/.*", r"base/system/io_uv_curl\.c"),
         (r"librdkafka/.*|histedit\.h", r"tools/console/program/.*"),
         (r"sqlite3\.h", r"sql/.*"),
         (r"pthread\.h|threads\.h|sys/socket\.h|netinet/.*|fcntl\.h|sys/mman\.h|sys/stat\.h|dirent\.h",
          r"base/system/.*|sql/.*|tools/.*|tests/.*")]

# What an object of a pure folder may take from outside: functions of memory and text alone. All else is the world.
ALLOWED = re.compile(
    r"mem(cpy|move|set|cmp|chr|rchr|mem)|"
    r"str(len|nlen|cmp|ncmp|casecmp|ncasecmp|chr|rchr|str|casestr|spn|cspn|pbrk)|bcmp|(__)?stpcpy(_chk)?|"
    r"(__)?v?snprintf(_chk)?|(__isoc99_)?sscanf|strto(l|ul|ll|ull|d|f)|__isoc23_strto\w+|qsort|bsearch|abs|labs|"
    r"(ceil|floor|log2?|log10|exp2?|pow|sqrt|round|lround|llround|fmod|fabs|ldexp|frexp|nextafter)f?|"
    r"__(mem|str)\w+_chk|cover_reached|__stack_chk_fail|__assert_fail|_GLOBAL_OFFSET_TABLE_|__ctype_\w+_loc|"
    r"__(popcount|clz|ctz|u?div|u?mod|u?mul)\w*i\d|__(start|stop)_\w+")
# … and these, each in its place.
ALLOWED_AT = [(r"base/mem", r"malloc|calloc|realloc|free|aligned_alloc|posix_memalign|malloc_usable_size|(__)?explicit_bzero(_chk)?"),
              (r"base/(mem|check)", r"abort|fprintf|__fprintf_chk|stderr|fflush|fwrite|fputs|fputc"),
              (r"base/compression/codec\w*", r"ZSTD_\w+|LZ4F?_\w+|LZ4\w+|XXH\w+|snappy_\w+|inflate\w*|deflate\w*|crc32\w*|isal_\w+"),
              (r"base/text/ip", r"inet_pton"),
              (r"base/text/regex", r"pcre2_\w+"),
              (r"proto/protobuf|build/gen/\w+\.pb-c", r"protobuf_c_\w+"),
              (r"base/crypto/crypto\w*", r"(EVP|PKCS5|BN|OSSL|ECDSA|ERR|CRYPTO|X509|X509V3|BIO|PEM|ASN1|OPENSSL_sk)_\w+|HMAC|i2d_\w+"),
              (r"net/tls\w*", r"(SSL|TLS|BIO|X509|EVP|ERR|PEM|PKCS\d+|ASN1|OBJ|OPENSSL|X509V3|CRYPTO)_\w+|[id]2[id]_\w+|"
                                     r"(a2i|OSSL|X509at|PBE2?PARAM|PBKDF2PARAM)_\w+"),
              (r"net/http/reader", r"llhttp_\w+|http_(parser_\w+|method_str|should_keep_alive)"),
              (r"net/http/http2", r"nghttp2_\w+"),
              (r"quorum/\w+", r"raft_\w+")]
# base/system may do everything, but for what libuv would do behind our back.
BANNED_UV = re.compile(r"uv_(fs_\w+|queue_work|read_start|write2?|try_write2?|tcp_\w+|pipe_\w+|udp_\w+|getaddrinfo|"
                       r"random|spawn)")

# Each pattern begins with plain text, which makes the search fast.
WORDS = [(r"no_sanitize(\b|_)", "switches a sanitizer off"),
         (r"__attribute__\(\(disable_sanitizer", "switches a sanitizer off"),
         (r"reg(ex\.h>(?<=<regex\.h>)|(?<!\wreg)(comp|exec)\()",
          "uses POSIX's regular expressions, which have no limits; use base/text/regex.h"),
         *((rf"{word}\b(?<!\w{word})", "leaves work in the text") for word in ("TODO", "FIXME", "XXX")),
         (r"/(?<![\w.$}]/)(work|root|home|Users)/\w", "names a path of one machine")]


def read(root, path):
    with open(os.path.join(root, path), encoding="utf-8", errors="replace") as f:
        return f.read()


def tracked(root):
    out = subprocess.run(["git", "-C", root, "ls-files", "-co", "--exclude-standard"], check=True, capture_output=True,
                         text=True).stdout
    return [p for p in out.splitlines() if os.path.exists(os.path.join(root, p))]


def sources(files):
    return [p for p in files if p.endswith((".c", ".h"))]


def includes(root, path):
    return re.findall(r'#\s*include\s*[<"]([^>"]+)[>"]', read(root, path))


def places(path):
    """Maps each folder of ORDER that contains the file to its part there, and to that part's rank. None: it has no rank."""
    *folders, _ = path.split("/")
    parts = {"/".join(folders[:depth]): part for depth, part in enumerate([*folders, "."])}
    return {folder: (part, next((n for n, names in enumerate(ORDER[folder].split()) if part in names.split("|")), None))
            for folder, part in parts.items() if folder in ORDER}


def check_order(root, files):
    for p in sources(files):
        own = places(p)
        if any(rank is None for _, rank in own.values()):
            yield f"{p} lies in no folder of ORDER"
            continue
        for name in includes(root, p):
            for folder, (part, rank) in places(f"{GENERATED[name]}/{name}" if name in GENERATED else name).items():
                if folder in own and rank is not None and part != own[folder][0] and rank >= own[folder][1]:
                    yield f"{p} includes {name}: {os.path.join(folder, own[folder][0])} doesn't stand above {os.path.join(folder, part)}"


def check_walls(root, files):
    for p in sources(files):
        for place, header, why in WALLS:
            for name in includes(root, p) if re.fullmatch(place, p) else []:
                if re.fullmatch(header, name):
                    yield f"{p} includes {name}: {why}"


# Commands build rows and don't ask whether they become JSON or text (tools/cli/rows.h). These files do: why.
KNOWS_OUTPUT_FORMAT = {
    "tools/commands.c": "reads the flag",
    "tools/console/program/main.c": "reads the flag",
    "tools/console/program/consume.c": "only the text ends with the number of records",
    "tools/console/cmd_share_consume.c": "only the text ends with the number of records",
    "tools/console/record_format.c": "prints records without building a row for each, which would slow it down",
    "tools/admin/cmd_configs_clients.c": "only the text has SCRAM credentials, which need another request and permission",
    "tools/admin/cmd_metadata_quorum.c": "only the text needs a choice between --status and --replication",
    "tools/groups/cmd_groups_describe.c": "only the text has warnings about a group's state, and the screen of --watch",
    "tools/metadata/cmd_at.c": "its two documents differ in contents and order",
}


def check_output_format(root, files):
    for p in sources(files):
        if p.startswith("tools/") and not p.startswith("tools/cli/") and p not in KNOWS_OUTPUT_FORMAT:
            if re.search(r'rows_are_text|flags, "json"|[=!]= ROWS_JSON', read(root, p)):
                yield f"{p} asks whether its output is JSON; only tools/cli may"


def check_seams(root, files):
    for p in sources(files):
        for name in includes(root, p):
            for header, place in SEAMS:
                if re.fullmatch(header, name) and not re.fullmatch(place, p) and not p.startswith("tests/"):
                    yield f"{p} includes {name}, which only {place} may"


def check_systems(root, files):
    """Only base/libc.h and the POSIX variant ask which system they are compiled for, and only the variants read Linux's /proc and /sys.
    The monitor reads /proc through base/io.h, and asks base/process_usage.h without it."""
    for p in (p for p in sources(files) if p.split("/")[0] in PRODUCT):
        text = without_comments(read(root, p))
        if not re.fullmatch(r"base/libc\.h|base/system/posix/.*", p):
            for name in re.findall(r"(?m)^\s*#\s*(?:el)?if.*?\b_*(APPLE|MACH|linux|unix|GLIBC|ELF|\w+BSD|TARGET_OS\w*)_*\b", text):
                yield f"{p} asks for the system {name}: put the difference behind base/system/system.h"
        if re.search(r'"/(proc|sys)\b', text) and not re.fullmatch(r"base/system/(linux|posix)/.*|broker/monitor/process\.c", p):
            yield f"{p} names /proc or /sys, which only Linux has: put that behind base/system/system.h"


def check_node_calls(root, files):
    """In broker/, only peer/ uses the client directly, or doubles a delay."""
    for p in (p for p in sources(files) if p.startswith("broker/") and not p.startswith("broker/peer/")):
        text = read(root, p)
        for name in sorted(set(re.findall(r"\bclient_(?:new|close|place|send\w*|disconnect\w*)(?=\()", text))):
            yield f"{p} calls {name}: call a node through broker/peer/channel.h"
        if "user_channels_" in text:
            yield f"{p} has a sender of its own: use broker/peer/sender.h"
        if re.search(r"_(MS|NS) <<|_(ms|ns) (\*= 2|<<=)|\b(\w+_(?:ms|ns)) = [^;]*(\b2 \* [\w.>-]*\b\4\b|\b\4 \* 2\b)", text):
            yield f"{p} has a back-off of its own: use net/backoff.h"


def check_log_door(root, files):
    """In broker/, only data/ has a log in its hands."""
    for p in (p for p in sources(files) if p.startswith("broker/") and not p.startswith("broker/data/")):
        if re.search(r"\b(struct log \*|partition_log\(|open_log_current\()", read(root, p)):
            yield f"{p} uses a log: read records through broker/data/replica/records.h"


def check_setting_reads(root, files):
    """A setting of a topic, group or subscription is read through config/settings.h, which knows the defaults. metadata/ stands below
    that. The restore and `weir metadata` look at the image of another cluster or time, whose brokers' settings they don't have.
    An event tells which value a user has replaced, and no default."""
    exempt = ("config/settings.c", "broker/control/controller/decision_events.c", "metadata/", "bucket/restore/", "tools/metadata/")
    for p in (p for p in sources(files) if p.split("/")[0] in PRODUCT and not p.startswith(exempt)):
        if re.search(r"\bimage_config(_slice)?\([^,]+,(?!\s*CONFIG_BROKER,)", read(root, p)):
            yield f"{p} reads a topic's or group's setting from the image: use config/settings.h"


def check_log_jobs(root, files):
    """In broker/, one file takes logs and their ranges to the pool."""
    for p in (p for p in sources(files) if p.startswith("broker/") and p != "broker/data/storage/jobs.c"):
        for name in sorted(set(re.findall(r"\b(log_lend|log_env_fork|log_sync_begin|file_warm)\(", read(root, p)))):
            yield f"{p} calls {name}: use a job of broker/data/storage/jobs.h"


def check_torn_declarations(root, files):
    """clang-format breaks a declaration that would fit on its line, in order to make room for the comment behind it."""
    for p in (p for p in sources(files) if p.split("/")[0] in PRODUCT):
        outside_functions = re.sub(r"(?ms)^{$.*?^}$", "", read(root, p))
        for first, second in re.findall(r"(?m)^((?:    )?[a-z][^\n;{}=]*)\n +([^\n;{}=]*;) */\*", outside_functions):
            if len(f"{first} {second}") <= COLUMNS:
                yield f"{p}: put the comment above {first.strip()} {second}"


def check_loop_calls(root, files):
    """Outside base/, the product uses no field of a struct msg. It passes functions to loop_post() and to base/call.h."""
    for p in (p for p in sources(files) if not p.startswith(("base/", "tests/"))):
        if re.search(r"\b(msg|call)(\.|->)(run|caller)\b|loop_post\w*\([^;]*(\.|->)run\)", read(root, p)):
            yield f"{p} uses a field of struct msg: call a loop through base/call.h"


def check_node_fields(root, files):
    for p in (p for p in sources(files) if p.startswith("broker/") and not p.startswith("broker/server/")):
        for name in sorted(set(re.findall(r"\bnode->(\w+) = ", read(root, p)))):
            yield f"{p} sets node->{name}: only broker/server does"


def without_comments(text):
    return re.sub(r"/\*.*?\*/", "", text, flags=re.S)


def uses_of_fields(text, headers, struct, fields):
    """The fields that the text uses, of a variable or a member with that type. A variable counts to the end of its function."""
    members = re.findall(rf"(?m)^    (?:const )?struct {struct} \*?(\w+)[;\[]", headers + re.sub(r"(?ms)^{$.*?^}$", "", text))
    for function in text.split("\n}\n"):
        variables = re.findall(rf"\bstruct {struct} \*(\w+)", function.split("\n};\n")[-1])
        holders = [*(rf"(?:\.|->){name}" for name in members), *(rf"(?<![\w.>]){name}" for name in variables)]
        yield from re.findall(rf"(?:{'|'.join(holders)})(?:\.|->)({'|'.join(fields)})\b", function) if holders else []


def check_owners(root, files):
    """Only NAME.c uses the fields of a struct that stand below "NAME.c's own"."""
    texts = {p: read(root, p) for p in sources(files) if p.split("/")[0] in PRODUCT}
    for header, text in texts.items():
        for struct, owner, section in re.findall(r"(?ms)^struct (\w+) {(?:(?!^}).)*?/\* ---- (\w+\.c)'s own ---- \*/(.*?)^};", text):
            directory = os.path.dirname(header)
            fields = re.findall(r"(\w+)\s*(?:\[\w+\])?[,;]", without_comments(section))
            headers = "".join(t for p, t in texts.items() if p.endswith(".h") and os.path.dirname(p) == directory)
            for p, other in texts.items():
                is_near = p.startswith(f"{directory}/")
                if p != f"{directory}/{owner}" and (is_near or f"struct {struct} " in other):
                    for field in sorted(set(uses_of_fields(without_comments(other), headers if is_near else "", struct, fields))):
                        yield f"{p} uses {field} of struct {struct}, which belongs to {owner}"


def check_words(root, files):
    for p in files:
        if p.endswith((".c", ".h", ".py", ".sh", ".mk", ".md", ".java", ".go", ".js", ".def", ".msg", ".proto", "Makefile", "run")) \
                and not p.startswith("tests/tidy"):
            text = read(root, p)
            for word, why in WORDS:
                for n in sorted({text.count("\n", 0, found.start()) for found in re.finditer(word, text)}):
                    line = text.split("\n")[n]
                    if not line.startswith("setting_reaches_regcomp | "):  # this row of canaries.def plants such a call
                        yield f"{p}:{n + 1} {why}: {line.strip()[:80]}"


def functions(text):
    """(name, lines) of each function: its body begins and ends with a brace in the first column."""
    lines = text.splitlines()
    begin, name = None, None
    for n, line in enumerate(lines):
        if line == "{":
            begin = n
            head = " ".join(lines[max(0, n - 8):n])
            calls = re.findall(r"(\w+)\s*\(", head.split(";")[-1].split("}")[-1])
            name = calls[0] if calls else "?"
            if name == "TEST" or name.startswith("TEST_"):
                name = "_".join(re.findall(r"\w+", head[head.rindex(name) + len(name):])[:2])
        elif line == "}" and begin is not None:
            yield name, n - begin + 1
            begin = None


def check_lengths(root, files):
    for p in sources(files):
        text = read(root, p)
        if (n := text.count("\n")) > FILE_MAX:
            yield f"{p} has {n} lines, {FILE_MAX} are allowed"
        for name, n in functions(text):
            if n > FUNCTION_MAX:
                yield f"{p} {name} has {n} lines, {FUNCTION_MAX} are allowed"


TEXT_OR_COMMENT = re.compile(r"""/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.S)


def nested_conditionals(text):
    """The line of each ?: that has another in its condition or in one of its values."""
    code = TEXT_OR_COMMENT.sub(lambda found: "\n" * found[0].count("\n"), text)
    # For each open bracket: the positions of the ?: in the current expression, and of those in its inner brackets, and those of earlier expressions.
    levels = [{"own": [], "inner": [], "earlier": [], "is_head": False}]
    for token in re.finditer(r"\b(?:if|while|for|switch) \(|[][(){}?,;]| = ", code):
        level = levels[-1]
        if token[0] == "?":
            level["own"].append(token.start())
        elif token[0][-1] in "([{":
            levels.append({"own": [], "inner": [], "earlier": [], "is_head": token[0] not in "(["})
        else:
            if level["own"] and len(level["own"]) + len(level["inner"]) > 1:
                yield code.count("\n", 0, level["own"][0]) + 1
            level.update(own=[], inner=[], earlier=level["earlier"] + level["own"] + level["inner"])
            if token[0] in ")]}" and len(levels) > 1:
                levels.pop()
                levels[-1]["inner"] += [] if level["is_head"] else level["earlier"]


def check_conditionals(root, files):
    for p in (p for p in sources(files) if p.split("/")[0] in PRODUCT):
        for line in nested_conditionals(read(root, p)):
            yield f"{p}:{line} has a nested ?: (use if, a table, or a variable with a name)"


def has_test(root, files, recording):
    """FOLDER/recorded/FILE/TEST-PARAMETERS.* belongs to the function test_TEST in FOLDER/test_FILE.py."""
    parts = re.fullmatch(r"(.*)/recorded/(\w+)/(\w+)[-.].*", recording)
    module = parts and f"{parts[1]}/test_{parts[2]}.py"
    return module in files and f"def test_{parts[3]}(" in read(root, module)


def check_dead(root, files):
    """A file that nothing builds, includes, imports, runs or names, or that a build makes."""
    text = {p: read(root, p) for p in files if not p.endswith((".sum", ".jar")) and "/recorded/" not in p}
    included = {name for p in sources(files) for name in includes(root, p)}
    for p in files:
        base, folder = os.path.basename(p), p.split("/")[0]
        stem, ending = os.path.splitext(base)
        if ending in (".pyc", ".o", ".a", ".class"):
            yield f"{p} is made from a source"
        if "/recorded/" in p and not has_test(root, files, p):
            yield f"{p} is the recording of no test"
        if ending == ".c":
            alive = folder in PRODUCT or re.match(r"tests/(unit|unit_uv|wire|sim|fuzz)/", p)
        elif ending in (".h", ".def", ".inc"):
            alive = any(p.split("/", n)[-1] in included for n in range(p.count("/") + 1))
        elif ending in (".py", ".sh", ".java", ".go", ".js"):
            alive = folder == "tests" and re.fullmatch(r"(test_\w+|conftest|__init__)\.py", base)
        else:
            continue
        name = os.path.basename(os.path.dirname(p)) if ending == ".go" else stem if ending in (".py", ".java", ".js") else base
        if not alive and not any(name in t and re.search(rf"\b{re.escape(name)}\b", t) for q, t in text.items() if q != p):
            yield f"{p} is used by nothing"


def check_unused_rows(root, files):
    """A kind of log line that no code of the product writes, so that no operator can ever see it. test_findings.py checks the findings."""
    words = {word for p in sources(files) if p.split("/")[0] in PRODUCT and not p.endswith(".def") for word in re.findall(r"\w+", read(root, p))}
    for name in re.findall(r"^TRACE_ROW\((\w+)", read(root, "base/trace.def"), re.M):
        if name not in words and f"TR_{name}" not in words:
            yield f"base/trace.def: no code uses the row {name}"


def product_objects(root, build):
    """Path of the source without its ending -> object. Objects whose source is gone are left out, and so is the grammar of sql."""
    found = {str(o.relative_to(build))[:-2]: o for folder in (*PURE, "build/gen") for o in (build / folder).rglob("*.o")}
    return {p: o for p, o in found.items() if (root / f"{p}.c").exists() and p != "build/gen/grammar"}


def symbols(objects):
    """(source, name, section, size) of each symbol in the objects."""
    source_of = {str(o): p for p, o in objects.items()}
    table = subprocess.run(["nm", "--format=sysv", "--print-file-name", *source_of], check=True, capture_output=True, text=True).stdout
    for row in (line.split("|") for line in table.splitlines() if "|" in line):
        path, name = row[0].strip().rsplit(":", 1)
        yield source_of[path], name.split("@")[0], row[6].strip(), int(row[4].strip() or "0", 16)


def check_outside(objects):
    """Proven on objects, so that no macro or header hides a call."""
    table = list(symbols(objects))
    ours = {name for _, name, section, _ in table if section != "*UND*"}
    for p, name in ((p, name) for p, name, section, _ in table if section == "*UND*"):
        if p.startswith("base/system/"):
            if BANNED_UV.fullmatch(name):
                yield f"{p}.o calls {name}: libuv only polls and wakes here"
        elif name not in ours and not ALLOWED.fullmatch(name) and not any(
                re.fullmatch(place, p) and re.fullmatch(names, name) for place, names in ALLOWED_AT):
            yield f"{p}.o calls {name}: the outside comes through base/io.h"


def check_globals(objects):
    """Writable data; what is constant once the loader has moved it (.data.rel.ro) isn't."""
    for p, name, section, size in symbols(objects):
        if size > 0 and re.match(r"\.(data(?!\.rel\.ro)|bss|tdata|tbss)\b|\*COM\*", section) and not p.startswith("base/system/"):
            yield f"{p}.o has a writable global, {name}"


def check_settings(root, files):
    """A row of config.def that says WORKS or INTERNAL is read: by its number, or as the topic's setting that it stands in for."""
    table = read(root, "config/config.def")
    code = "".join(read(root, p) for p in sources(files) if p.split("/")[0] in PRODUCT)
    used = set(re.findall(r"\b[CTG]_[a-z0-9_]+", code))
    used |= {by for of, by in re.findall(r"^SYNONYM\((\w+), (\w+),", table, re.M) if of in used}
    for kind, name, text, rest in re.findall(r'^(BROKER|TOPIC|GROUP)\((\w+), "([^"]+)"(.*?)(?=^[A-Z]+\(|^/\*|\Z)', table, re.M | re.S):
        read_here = f"{'C' if kind == 'BROKER' else kind[0]}_{name}" in used or f'"{text}"' in code
        if re.search(r"\b(WORKS|INTERNAL)\b", rest) and not read_here:
            yield f"{text} is said to work, and no code reads it"


def check_format(root, files):
    wanted = sources(files)
    done = subprocess.run(["clang-format", "--dry-run", "-Werror", *wanted], cwd=root, capture_output=True, text=True)
    if done.returncode:
        for p in sorted({s.split(":")[0] for s in done.stderr.splitlines() if ": error:" in s}) or [done.stderr[:200]]:
            yield f"{p} isn't as clang-format -i leaves it"


def check_python(root, files):
    """What ruff finds with the checks of ruff.toml."""
    ruff = pypi_environment("ruff", [RUFF]) / "bin/ruff"
    done = subprocess.run([ruff, "check", "--config", ROOT / "ruff.toml", "--no-cache", "--quiet", "--output-format=concise",
                           *(p for p in files if p.endswith(".py"))], cwd=root, capture_output=True, text=True)
    if done.returncode:
        yield from done.stdout.splitlines() or [done.stderr]
