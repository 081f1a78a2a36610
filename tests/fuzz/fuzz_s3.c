/* The responses of an S3 server and of the sources of credentials. Each call ends, with valid names and a printable message.
 *
 *     input   a byte for the call and the source, then responses with a NUL between them: a byte for the status, and the body
 *
 * FUZZ_CANARY: a caller that assumes that no listed name has a slash. */
#include "base/http_client.h"
#include "base/text/text.h"
#include "bucket/store/internal.h"
#include "fuzz.h"
#include "tests/sim/sim.h"

enum { LIST, FOLDERS, COPY, TRY, CALLS, SOURCES = 4 };
static const int STATUSES[] = {200, 206, 301, 400, 403, 404, 416, 503};
static const char *const ENVIRONMENTS[SOURCES][3] = {
    {"AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret"},
    {"AWS_WEB_IDENTITY_TOKEN_FILE=/token", "AWS_ROLE_ARN=role"},
    {"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI=/key"},
};

struct trial {
    struct io *io;
    int call;
    struct slice responses;
};

static const char *no_variable(void *arg, const char *name)
{
    return NULL;
}

static void ignore_warning(void *arg, const char *line)
{
}

static const struct config *settings(void)
{
    static const char *const SETS[] = {
        "process.roles=broker", "node.id=1", "controller.listener.names=CONTROLLER",
        "controller.quorum.bootstrap.servers=localhost:9093", "bucket.url=s3://weir"};
    static const struct config_world WORLD = {.env = no_variable, .warn = ignore_warning};
    static struct config *config;
    static struct bytes why;

    if (!config) {
        bytes_init(&why, heap_new(true));
        ASSERT(config_load(why.heap, &(struct config_load){&WORLD, .sets = SETS, .n_sets = 5}, &why,
                           &config) == E_OK);
    }
    return config;
}

static bool respond(void *arg, struct io *io, struct http_call *call, struct bytes *body)
{
    struct trial *t = arg;
    struct slice response;

    if (!slice_cut(&t->responses, 0, &response) || response.len == 0)
        return false;
    call->status = STATUSES[response.p[0] % 8];
    bytes_add(body, response.p + 1, response.len - 1);
    return true;
}

static bool check_name(void *arg, const char *name, int64_t size)
{
#ifdef FUZZ_CANARY
    ASSERT(!strchr(name, '/'));
#endif
    ASSERT(bucket_name_is_valid(name) && size >= BUCKET_ARCHIVED);
    return true;
}

static void use_bucket(struct loop *loop, void *arg)
{
    const struct trial *t = arg;
    struct bucket_call c = {.heap = io_heap(t->io)};

    c.bucket = bucket_open(t->io, settings(), "f", c.why);
    const enum err err = t->call == LIST      ? bucket_list(&c, "", check_name, NULL)
                         : t->call == FOLDERS ? bucket_list_folders(&c, check_name, NULL)
                         : t->call == COPY    ? bucket_copy(&c, c.bucket, "a")
                                              : bucket_check(&c);
    ASSERT(!err || err == E_IO || err == E_ACCESS || (err == E_NOENT && t->call >= COPY));
    ASSERT(!err || (c.why[0] && !strpbrk(c.why, "\n\r\033")));
    bucket_close(c.bucket);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    if (len == 0)
        return 0;
    struct sim *s = sim_new(1);
    struct trial t = {sim_node(s, 1), data[0] % CALLS, slice_of(data + 1, len - 1)};

    ASSERT(sim_file_put(s, 1, "/token", "t", 1) == E_OK);
    sim_env_set(s, ENVIRONMENTS[data[0] / CALLS % SOURCES]);
    sim_http_set(s, respond, &t);
    sim_call(s, t.io, LOOP_DISK, use_bucket, &t);
    sim_exit(s, 1);
    sim_drop(s);
    return 0;
}

/* Now and then it adds a valid response. */
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed)
{
    static const char *const EXAMPLES[] = {
        "0<?xml?><ListBucketResult "
        "a=\"b\"><Contents><Key>f/packs/one</Key><Size>1</Size></Contents><IsTruncated>false</IsTruncated></"
        "ListBucketResult>",
        "0<ListBucketResult><CommonPrefixes><Prefix>f/a/</Prefix></"
        "CommonPrefixes><NextContinuationToken>&amp;</NextContinuationToken></ListBucketResult>",
        "0<CopyObjectResult/>",
        "5<Error><Code>NoSuchKey</Code><Message>m</Message></Error>",
        "0{\"AccessKeyId\": \"a\", \"SecretAccessKey\": \"s\", \"Token\": \"t\"}",
        "0<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>a</"
        "AccessKeyId><SecretAccessKey>s</SecretAccessKey></Credentials></AssumeRoleWithWebIdentityResult></"
        "AssumeRoleWithWebIdentityResponse>",
    };
    const char *example = EXAMPLES[seed / 16 % (sizeof(EXAMPLES) / sizeof(EXAMPLES[0]))];
    const size_t at = len > 0 && data[len - 1] == 0 && seed & 1 << 24 ? len : 1, bytes = strlen(example) + 1;

    if (seed % 16 != 0 || len == 0 || at + bytes > max)
        return LLVMFuzzerMutate(data, len, max);
    if (at == 1)
        data[0] = (uint8_t)(seed >> 16);
    memcpy(data + at, example, bytes);
    return at + bytes;
}
