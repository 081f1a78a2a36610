/* Both kinds of bucket in the simulator: a directory, the simulated S3 server, and a server that follows a script. */
#include "base/http_client.h"
#include "base/text/text.h"
#include "bucket/store/bucket.h"
#include "tests/sim/bucket/s3_server.h"
#include "tests/unit/config/config_world.h"

#define KEY       "bucket.access.key=id\nbucket.secret.key=SECRET\n"
#define KEYLESS   "bucket.url=s3://weir/prefix/\nbucket.endpoint=" S3_SERVER_ENDPOINT "\n"
#define S3        KEYLESS KEY
#define DIRECTORY "bucket.url=file:///bucket\n"
static const char *const KINDS[] = {DIRECTORY, S3};

struct response {
    int status;
    const char *body;
};

static struct world {
    struct small_world settings;
    struct config *config;
    struct sim *sim;
    struct io *io;
    struct s3_server *server;
    struct bucket_call call;
    struct bytes got;
    const struct response *script; /* the last one is repeated */
    struct bytes requests;         /* that the script has seen */
} w;

static void start_node(void)
{
    w.io = sim_node(w.sim, 1);
    w.call = (struct bucket_call){.heap = io_heap(w.io)};
    w.call.bucket = bucket_open(w.io, w.config, "one", w.call.why);
}

static void begin_with(const char *settings, uint64_t seed, const char *const *env)
{
    w = (struct world){.sim = sim_new(seed)};
    w.config = small_config(&w.settings, settings);
    w.got.heap = w.requests.heap = w.settings.heap;
    w.server = s3_server_new(w.sim);
    sim_env_set(w.sim, env);
    start_node();
    CHECK_OK(sim_file_put(w.sim, 1, "/bucket/README", "", 0));
}

static void begin(const char *settings)
{
    begin_with(settings, 1, NULL);
}

static void end(void)
{
    bucket_close(w.call.bucket);
    sim_exit(w.sim, 1);
    sim_drop(w.sim);
    s3_server_drop(w.server);
    heap_drop(w.settings.heap);
}

struct operation {
    enum { PUT, GET, REMOVE, COPY, LIST, FOLDERS, TRY } kind;
    const char *name, *content;
    int64_t at;
    size_t len;
    struct bucket *from;
    enum err err;
};

static bool note_name(void *arg, const char *name, int64_t size)
{
    bytes_printf(&w.got, "%s=%d ", name, (int)size);
    return true;
}

static void operate(struct loop *loop, void *arg)
{
    struct operation *o = arg;
    struct bucket_call *c = &w.call;

    o->err = o->kind == PUT       ? bucket_put(c, o->name, SLICE(o->content))
             : o->kind == GET     ? bucket_get(c, o->name, o->at, o->len ?: SIZE_MAX, &w.got)
             : o->kind == REMOVE  ? bucket_remove(c, o->name)
             : o->kind == COPY    ? bucket_copy(c, o->from, o->name)
             : o->kind == LIST    ? bucket_list(c, o->name, note_name, NULL)
             : o->kind == FOLDERS ? bucket_list_folders(c, note_name, NULL)
                                  : bucket_check(c);
}

/* E_EOF: the node has crashed. */
static enum err run(struct operation o)
{
    w.got.len = w.requests.len = 0;
    return sim_call(w.sim, w.io, LOOP_DISK, operate, &o) ? o.err : E_EOF;
}
#define RUN(...)             run((struct operation){.kind = __VA_ARGS__})
#define CHECK_GOT(text, ...) CHECK(RUN(__VA_ARGS__) == E_OK && slice_is(bytes_slice(&w.got), text))

/* ---- both kinds ---- */

/* A range is cut at the end of the object. */
TEST_EACH(bucket_store, reads_ranges, KINDS)
{
    begin(*row);
    CHECK_OK(RUN(PUT, "a/b/c", "0123456789"));
    CHECK_GOT("0123456789", GET, "a/b/c");
    CHECK_GOT("234", GET, "a/b/c", .at = 2, .len = 3);
    CHECK_GOT("89", GET, "a/b/c", .at = 8, .len = 3);
    CHECK_GOT("", GET, "a/b/c", .at = 10);
    end();
}

/* A removed object is missing, and may be removed again. Neither counts as a failure. */
TEST_EACH(bucket_store, removes_objects, KINDS)
{
    struct bucket_counts counts;

    begin(*row);
    CHECK_OK(RUN(REMOVE, "a/b"));
    CHECK_OK(RUN(PUT, "a/b", "x"));
    CHECK_OK(RUN(REMOVE, "a/b"));
    CHECK_EQ(RUN(GET, "a/b"), E_NOENT);
    bucket_count(w.call.bucket, &counts);
    CHECK(counts.removals == 2 && counts.failures == 0 && counts.failing_since_ms == 0);
    end();
}

/* A list has the valid names with the prefix, however short the pages are. */
TEST_EACH(bucket_store, lists_by_prefix, KINDS)
{
    begin(*row);
    s3_server_faults(w.server)->page_max = 1;
    CHECK_GOT("", LIST, "");
    s3_server_put(w.server, "prefix/one/a/x y", SLICE(""));
    CHECK_OK(sim_file_put(w.sim, 1, "/bucket/one/a/x y", "", 0));
    CHECK(!RUN(PUT, "a/x/1", "1") && !RUN(PUT, "a/y", "22") && !RUN(PUT, "ab", "333"));
    CHECK_GOT("a/x/1=1 ", LIST, "a/x");
    CHECK_GOT("a=0 ", FOLDERS);
    CHECK_OK(RUN(LIST, "a"));
    CHECK(text_contains(&w.got, "a/x/1=1") && text_contains(&w.got, "a/y=2") &&
          text_contains(&w.got, "ab=3"));
    end();
}

/* Callers copy a listed name into BUCKET_NAME_MAX bytes. */
TEST_EACH(bucket_store, lists_no_overlong_name, KINDS)
{
    char path[2 * BUCKET_NAME_MAX];

    begin(*row);
    for (int len = BUCKET_NAME_MAX - 1; len <= BUCKET_NAME_MAX + 1; len++) {
        snprintf(path, sizeof(path), "prefix/one/%0*d", len, 0);
        s3_server_put(w.server, path, SLICE(""));
        snprintf(path, sizeof(path), "/bucket/one/%0*d", len, 0);
        CHECK_OK(sim_file_put(w.sim, 1, path, "", 0));
    }
    snprintf(path, sizeof(path), "%0*d=0 ", BUCKET_NAME_MAX - 1, 0);
    CHECK_GOT(path, LIST, "");
    end();
}

/* No name leads out of the folder. */
TEST_EACH(bucket_store, refuses_invalid_names, KINDS)
{
    begin(*row);
    CHECK_OK(RUN(PUT, "a/b", "x"));
    for (const char *const *name = (const char *[]){"", "..", "a/../../README", "a/", "a?b", NULL}; *name;
         name++)
        CHECK_EQ(RUN(REMOVE, *name), E_IO);
    end();
}

/* A copy passes through the node only if the server can't make it. */
TEST_EACH(bucket_store, copies_from_a_server, KINDS)
{
    struct bucket_counts counts;

    begin(*row);
    struct bucket *from = bucket_open(w.io, small_load(&w.settings, S3), "two", w.call.why);
    s3_server_put(w.server, "prefix/two/a", SLICE("x"));
    CHECK_OK(RUN(COPY, "a", .from = from));
    CHECK_GOT("x", GET, "a");
    bucket_count(from, &counts);
    CHECK_EQ(counts.gets > 0, strcmp(*row, S3) != 0);
    CHECK_EQ(RUN(COPY, "b", .from = from), E_NOENT);
    bucket_close(from);
    end();
}

/* The check removes its object. */
TEST_EACH(bucket_store, check_leaves_nothing, KINDS)
{
    begin(*row);
    CHECK_OK(RUN(TRY));
    CHECK_GOT("", LIST, "");
    end();
}

static const char *const MISSING[] = {"bucket.url=file:///unmounted\n", S3 "bucket.url=s3://other\n"};

/* If the bucket itself is missing, no object seems to be. */
TEST_EACH(bucket_store, missing_bucket_isnt_empty, MISSING)
{
    begin(*row);
    CHECK(RUN(PUT, "a", "x") == E_IO && RUN(GET, "a") == E_IO && RUN(REMOVE, "a") == E_IO);
    CHECK(RUN(LIST, "") == E_IO && RUN(FOLDERS) == E_IO && strstr(w.call.why, "create"));
    end();
}

static const char *const WRONG_SETTINGS[][2] = {
    {"bucket.url=/bucket\n", "bucket.url"},
    {"bucket.url=file://bucket\n", "absolute"},
    {"bucket.url=s3://\n", "bucket.url"},
    {"bucket.url=s3://id:SECRET@weir\n", "bucket.url"},
    {KEYLESS "bucket.secret.key=SECRET\n", "bucket.access.key"},
    {S3 "bucket.endpoint=s3.test\n", "bucket.endpoint"},
    {S3 "bucket.endpoint=http://s3.test/weir\n", "path"},
    {S3 "bucket.region=a/b\n", "bucket.region"},
};

/* The refusal says what is wrong, and has no secret. */
TEST_EACH(bucket_store, refuses_wrong_settings, WRONG_SETTINGS)
{
    begin((*row)[0]);
    CHECK(!w.call.bucket && strstr(w.call.why, (*row)[1]) && !strstr(w.call.why, "SECRET"));
    end();
}

/* ---- a directory ---- */

static void refuse_temporary(void *arg, const char *path, bool is_dir, int64_t size)
{
    CHECK(!strstr(path, "/."));
}

/* After a power cut an object is whole, or its write hasn't succeeded and it is missing. A later write removes what is left of it. */
TEST(bucket_store, directory_survives_power_cuts)
{
    for (int seed = 0; seed < 160; seed++) {
        begin_with(DIRECTORY, (uint64_t)seed, NULL);
        sim_fail_at(w.sim, 1, 1 + seed % 16, SIM_CRASH_POWER);
        const bool is_written = RUN(PUT, "a/b", "content") == E_OK;
        CHECK(is_written || seed % 16 < 15);
        if (is_written)
            sim_crash(w.sim, 1, SIM_POWER);
        start_node();
        sim_fail_at(w.sim, 1, 0, SIM_CRASH_POWER);
        if (is_written || RUN(GET, "a/b") != E_NOENT)
            CHECK_GOT("content", GET, "a/b");
        sim_wall_jump(w.sim, 1, 2 * 3600 * 1000);
        CHECK_OK(RUN(PUT, "a/c", "x"));
        sim_files(w.sim, 1, "/bucket", refuse_temporary, NULL);
        end();
    }
}

/* ---- the simulated server ---- */

/* Retries hide most faults, and none of them stores wrong bytes. */
TEST(bucket_store, writes_through_faults)
{
    enum { WRITES = 200, PPM = 80000 };
    int failures = 0;

    begin(S3);
    *s3_server_faults(w.server) = (struct s3_faults){.stall = {0, 20 * NS_PER_S},
                                                     .slow_ppm = PPM,
                                                     .error_ppm = PPM,
                                                     .lost_ppm = PPM,
                                                     .late_ppm = PPM,
                                                     .request_damage_ppm = PPM};
    for (int i = 0; i < WRITES; i++) {
        char key[32];

        snprintf(key, sizeof(key), "prefix/one/%d", i);
        const enum err err = RUN(PUT, strrchr(key, '/') + 1, key);
        const struct s3_object *o = s3_server_find(w.server, key);
        CHECK(o ? slice_is(o->content, key) : err == E_IO);
        failures += err != E_OK;
    }
    CHECK(failures < WRITES / 20);
    end();
}

/* A failed write is reported until a write succeeds. A read doesn't end that. */
TEST(bucket_store, reports_an_outage)
{
    struct bucket_counts counts;

    begin(S3);
    s3_server_outage(w.server, 1, S3_REFUSES);
    CHECK_EQ(RUN(PUT, "a", "x"), E_IO);
    s3_server_calm(w.server);
    CHECK_OK(RUN(LIST, ""));
    bucket_count(w.call.bucket, &counts);
    CHECK(counts.failing_since_ms && strstr(counts.why, "refused"));
    CHECK_OK(RUN(PUT, "a", "x"));
    bucket_count(w.call.bucket, &counts);
    CHECK_EQ(counts.failing_since_ms, 0);
    end();
}

static void cancel_after_a_second(struct sim_watcher *watcher)
{
    if (sim_now(w.sim) > NS_PER_S)
        bucket_cancel(w.call.bucket);
}

/* A silent server doesn't hold up a canceled call. */
TEST(bucket_store, cancel_ends_a_call)
{
    struct sim_watcher watcher = {.after_event = cancel_after_a_second};

    begin(S3);
    s3_server_outage(w.server, S3_ALL_NODES, S3_SILENT);
    sim_watch(w.sim, &watcher);
    CHECK_EQ(RUN(GET, "a"), E_CANCELED);
    CHECK(sim_now(w.sim) < 1200 * NS_PER_MS);
    list_remove(&watcher.link);
    end();
}

/* ---- a server that follows a script ---- */

static bool respond(void *arg, struct io *io, struct http_call *call, struct bytes *body)
{
    bytes_printf(&w.requests, "%s %s\n", call->method, call->url);
    for (int i = 0; i < call->n_headers; i++)
        bytes_printf(&w.requests, "%s\n", call->headers[i]);
    call->status = w.script->status;
    bytes_add(body, w.script->body, strlen(w.script->body));
    w.script += w.script[1].status != 0;
    return true;
}
#define SCRIPT(...)                                                                                          \
    (w.script = (const struct response[]){__VA_ARGS__, {0}}, sim_http_set(w.sim, respond, NULL))
#define REFUSAL(code) "<Error><Code>" code "</Code><Message>a &apos;\033</Message></Error>"
#define PAGE(content) "<ListBucketResult xmlns=\"x\">" content "</ListBucketResult>"
#define LAST          "<IsTruncated>false</IsTruncated>"

static const struct {
    int operation;
    struct response response;
    enum err err;
    const char *why;
} BAD_RESPONSES[] = {
    {GET, {404, "<html>Not found</html>"}, E_IO, "not in the format of S3"},
    {GET, {301, REFUSAL("PermanentRedirect")}, E_IO, "bucket.region"},
    {GET, {403, REFUSAL("RequestTimeTooSkewed")}, E_ACCESS, "(a '?); correct the clock"},
    {COPY, {200, REFUSAL("InternalError")}, E_IO, "InternalError"},
    {COPY, {200, " \n"}, E_IO, "format"},
    {LIST, {404, REFUSAL("NoSuchKey")}, E_IO, "404"},
    {LIST, {200, "<ListBucketResult>" LAST}, E_IO, "format"},
    {LIST, {200, PAGE(LAST "<Contents></Content>")}, E_IO, "format"},
    {LIST, {200, PAGE(LAST) REFUSAL("InternalError")}, E_IO, "format"},
    {LIST, {200, PAGE("")}, E_IO, "malformed"},
    {LIST, {200, PAGE("<IsTruncated>true</IsTruncated>")}, E_IO, "malformed"},
    {LIST, {200, PAGE("<NextContinuationToken>same</NextContinuationToken>")}, E_IO, "malformed"},
    {LIST, {200, PAGE(LAST "<Contents><Key>other</Key><Size>1</Size></Contents>")}, E_IO, "malformed"},
    {LIST,
     {200, PAGE(LAST "<Contents><Key>prefix/one/a</Key><Size>-1</Size></Contents>")},
     E_IO,
     "malformed"},
};

/* No such response passes for a success or a missing object. */
TEST_EACH(bucket_store, explains_a_bad_response, BAD_RESPONSES)
{
    begin(S3);
    SCRIPT(row->response);
    CHECK_EQ(RUN(row->operation, "a", .from = w.call.bucket), row->err);
    CHECK(strstr(w.call.why, row->why));
    end();
}

#define STORED(name, class)                                                                                  \
    "<Contents><Key>prefix/one/" name "</Key><Size>1</Size><StorageClass>" class "</StorageClass></"         \
                                                                                 "Contents>"

/* An archived object is lost, in a list and for a reader. The bucket itself works. */
TEST(bucket_store, archived_object_is_lost)
{
    struct bucket_counts counts;

    begin(S3);
    SCRIPT({200, PAGE(LAST STORED("a", "GLACIER") STORED("b", "DEEP_ARCHIVE") STORED("c", "GLACIER_IR"))});
    CHECK_GOT("a=-1 b=-1 c=1 ", LIST, "");
    SCRIPT({403, REFUSAL("InvalidObjectState")});
    CHECK(RUN(GET, "a") == E_CORRUPT_MESSAGE && strstr(w.call.why, "archived"));
    bucket_count(w.call.bucket, &counts);
    CHECK(counts.gets == 1 && counts.failures == 0 && counts.failing_since_ms == 0);
    end();
}

#define WAY_OUT                                                                                              \
    "the bucket is full: give it more room, or delete a large topic and run `weir bucket free --topic NAME`"

static const struct response FULL[] = {
    {507, "<html>Insufficient Storage</html>"},
    {507, REFUSAL("XMinioStorageFull")},
    {400, REFUSAL("XMinioAdminBucketQuotaExceeded")},
    {403, REFUSAL("QuotaExceeded")},
    {403,
     "<Error><Code>AccessDenied</Code><Message>Forbidden: Bucket size quota is reached</Message></Error>"},
};

/* The message begins with the way out, so that no limit on its length cuts that off. */
TEST_EACH(bucket_store, full_bucket_names_the_way_out, FULL)
{
    struct bucket_counts counts;

    begin(S3);
    SCRIPT(*row);
    CHECK_EQ(RUN(PUT, "a", "x"), E_IO);
    bucket_count(w.call.bucket, &counts);
    CHECK(slice_starts_with(SLICE(counts.why), WAY_OUT));
    end();
}

static void count_announcement(void *count, const char *text)
{
    ++*(int *)count;
}

static const struct {
    bool is_patient, has_worked;
    struct response response;
    bool waits;
} OUTAGES[] = {
    {true, false, {503, REFUSAL("SlowDown")}, true},
    {true, true, {502, "<html>Bad Gateway</html>"}, true},
    {true, false, {502, "<html>Bad Gateway</html>"}, false},
    {true, true, {403, REFUSAL("InvalidAccessKeyId")}, false},
    {true, true, {404, REFUSAL("NoSuchBucket")}, false},
    {false, true, {503, REFUSAL("SlowDown")}, false},
};

/* A command waits for minutes, with few requests, and says so. It doesn't wait for a wrong endpoint or key, and a broker never does. */
TEST_EACH(bucket_store, patience_is_for_failures_that_pass, OUTAGES)
{
    enum { PATIENCE_S = 300 };
    struct bucket_counts counts;
    int announcements = 0;

    begin(S3);
    if (row->is_patient)
        bucket_set_patience(w.call.bucket,
                            (struct bucket_patience){PATIENCE_S * 1000, count_announcement, &announcements});
    if (row->has_worked)
        CHECK_OK(RUN(PUT, "a", "x"));
    SCRIPT(row->response);
    CHECK(RUN(GET, "a") != E_OK);
    bucket_count(w.call.bucket, &counts);
    if (row->waits)
        CHECK(sim_now(w.sim) >= PATIENCE_S * NS_PER_S && counts.gets < 60 && announcements > 5 &&
              announcements <= 11);
    else
        CHECK(sim_now(w.sim) < 2 * NS_PER_S && announcements == 0);
    end();
}

static void end_outage(void *server, const char *text)
{
    s3_server_calm(server);
}

/* A server that was there, and refuses connections for a while, fails no command. */
TEST(bucket_store, patience_outlasts_a_restart)
{
    begin(S3);
    bucket_set_patience(w.call.bucket, (struct bucket_patience){60000, end_outage, w.server});
    s3_server_outage(w.server, 1, S3_REFUSES);
    CHECK_EQ(RUN(PUT, "a", "x"), E_IO);
    s3_server_calm(w.server);
    CHECK_OK(RUN(PUT, "a", "x"));
    s3_server_outage(w.server, 1, S3_REFUSES);
    CHECK_GOT("x", GET, "a");
    end();
}

/* Each request that makes an object asks for the key, and signs that. A GET with these headers would be refused. */
TEST(bucket_store, asks_for_encryption_with_kms)
{
    static const char HEADERS[] =
        "x-amz-server-side-encryption:aws:kms\nx-amz-server-side-encryption-aws-kms-key-id:alias/k\n";
    static const char SIGNED[] =
        "x-amz-server-side-encryption;x-amz-server-side-encryption-aws-kms-key-id, Signature";

    begin_with(
        KEYLESS "bucket.kms.key=alias/k\n", 1,
        (const char *[]){"AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=s", "AWS_SESSION_TOKEN=t", NULL});
    SCRIPT({200, "<CopyObjectResult></CopyObjectResult>"});
    CHECK(RUN(PUT, "a", "x") == E_OK && text_contains(&w.requests, HEADERS) &&
          text_contains(&w.requests, SIGNED));
    CHECK(RUN(COPY, "a", .from = w.call.bucket) == E_OK && text_contains(&w.requests, HEADERS));
    CHECK(RUN(GET, "a") == E_OK && !text_contains(&w.requests, "encryption"));
    end();
}

static const char *const ADDRESSES[][2] = {
    {S3 "bucket.virtual.hosts=true\n", "GET http://weir.s3.test/prefix/one/a\nhost:weir.s3.test\n"},
    {KEY "bucket.url=s3://b/p\n", "GET https://b.s3.eu-west-1.amazonaws.com/p/one/a\n"},
    {KEY "bucket.url=s3://b.c\nbucket.region=r\n", "GET https://s3.r.amazonaws.com/b.c/one/a\n"},
};

/* The host names the bucket if a setting says so, and at Amazon unless the bucket's name has a dot. */
TEST_EACH(bucket_store, addresses_the_bucket, ADDRESSES)
{
    begin_with((*row)[0], 1, (const char *[]){"AWS_REGION=eu-west-1", NULL});
    SCRIPT({206, "x"});
    CHECK(RUN(GET, "a") == E_OK && text_contains(&w.requests, (*row)[1]));
    end();
}

#define ISSUED(id) "{\"AccessKeyId\": \"" id "\", \"SecretAccessKey\": \"s\", \"Token\": \"t\"}"

/* A temporary key is renewed after minutes, or when it is refused. It stays while its source fails. */
TEST(bucket_store, renews_its_key)
{
    begin_with(KEYLESS, 1, (const char *[]){"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI=/key", NULL});
    SCRIPT({200, ISSUED("first")}, {206, "x"});
    CHECK(RUN(GET, "a") == E_OK && text_contains(&w.requests, "GET http://169.254.170.2/key\n"));
    CHECK(RUN(GET, "a") == E_OK && !text_contains(&w.requests, "/key"));

    sim_run(w.sim, NULL, NULL, 250 * NS_PER_S);
    SCRIPT({500, ""}, {206, "x"});
    CHECK(RUN(GET, "a") == E_OK && text_contains(&w.requests, "Credential=first/"));
    sim_run(w.sim, NULL, NULL, 15 * NS_PER_S);
    SCRIPT({200, ISSUED("second")}, {206, "x"});
    CHECK(RUN(GET, "a") == E_OK && text_contains(&w.requests, "Credential=second/"));

    SCRIPT({400, REFUSAL("ExpiredToken")}, {200, ISSUED("third")}, {206, "x"});
    CHECK(RUN(GET, "a") == E_OK && text_contains(&w.requests, "Credential=third/"));
    end();
}

/* A key from the settings can't be renewed, so a refusal is reported after one request. */
TEST(bucket_store, repeats_no_refusal_of_a_fixed_key)
{
    begin(S3);
    SCRIPT({403, REFUSAL("AccessDenied")}, {206, "x"});
    CHECK_EQ(RUN(GET, "a"), E_ACCESS);
    end();
}

/* If the check can't read its object back, the operator gets the server's own reason. */
TEST(bucket_store, check_names_a_refused_read)
{
    begin(S3);
    SCRIPT({200, ""}, {403, REFUSAL("AccessDenied")}, {204, ""});
    CHECK_EQ(RUN(TRY), E_ACCESS);
    CHECK(strstr(w.call.why, "AccessDenied"));
    end();
}
