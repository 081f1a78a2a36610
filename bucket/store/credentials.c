/* Fetches and renews access keys. Error messages quote only the code of a refusal, because the refusal's text
 * may repeat a token. */
#include "bucket/store/credentials.h"
#include "base/text/text.h"
#include "base/whole_file.h"
#include "bucket/store/xml.h"
#include "schema/work.h"

#define CONTAINER_SERVICE "http://169.254.170.2"
#define INSTANCE_SERVICE  "http://169.254.169.254"
enum {
    RENEW_S = 240, /* see rule 1 in credentials.h */
    RETRY_S = 10,  /* the time between attempts while a renewal fails */
    /* Short, because outside Amazon's cloud nobody responds at the addresses above. */
    LOCAL_TIMEOUT_MS = 2000,
    TEXT_MAX = 64 << 10,
};

/* One attempt to get a key. */
struct fetch {
    struct bucket_call *call;
    struct io *io;
    struct arena *arena;
    const char *region;
    struct http_call http;
    struct access_key key;
};

/* A service that gives out temporary access keys. */
struct key_source {
    const char *variable; /* the environment variable that selects this source; NULL for the last resort */
    const char *name;
    enum err (*fetch)(struct fetch *f, const char *value_of_variable);
};

/* Reads a token from its file. Kubernetes replaces such files, so the token isn't cached. */
static enum err read_token(struct fetch *f, const char *path, const char **token)
{
    struct bytes content = {.heap = f->call->heap};
    const enum err err = whole_file_read(f->io, path, TEXT_MAX, &content);

    *token = content.len ? arena_str(f->arena, slice_trim(bytes_slice(&content))) : "";
    bytes_drop(&content);
    if (err)
        return bucket_fail(f->call, E_ACCESS, "%s: %s", path, err_text(err));
    return E_OK;
}

/* Sends one HTTP request to a source of keys. `header` may be NULL. *response is set even after an error. */
static enum err ask(struct fetch *f, const char *method, const char *url, const char *header,
                    const char **response)
{
    struct http_call http = f->http;
    struct bytes body = {.heap = f->call->heap};

    http.method = method;
    http.url = url;
    http.headers = &header;
    http.n_headers = header != NULL;
    http.body_max = TEXT_MAX;
    const bool has_response = http_call(f->io, &http, &body);
    *response = body.len ? arena_str(f->arena, slice_trim(bytes_slice(&body))) : "";
    bytes_drop(&body);
    if (!has_response)
        return bucket_fail(f->call, E_ACCESS, "%s", http.why);
    if (http.status == 200)
        return E_OK;
    const char *code =
        xml_text(f->arena, xml_child(xml_root(SLICE(*response), "ErrorResponse"), "Error"), "Code");
    return bucket_fail(f->call, E_ACCESS, "its service responds %d%s%.60s", http.status, *code ? " " : "",
                       code);
}

/* Exchanges the token in the file for an access key, at Amazon's token service (STS). */
static enum err fetch_for_web_identity(struct fetch *f, const char *token_path)
{
    struct arena *a = f->arena;
    const char *url = io_env(f->io, "AWS_ENDPOINT_URL_STS");
    if (!url)
        url = io_env(f->io, "AWS_ENDPOINT_URL");
    const char *role = io_env(f->io, "AWS_ROLE_ARN");
    const char *session = io_env(f->io, "AWS_ROLE_SESSION_NAME") ?: "weir";
    const char *token;
    enum err err = read_token(f, token_path, &token);

    if (err)
        return err;
    if (!role)
        return bucket_fail(f->call, E_ACCESS, "AWS_ROLE_ARN isn't set");
    if (!url) {
        url = arena_printf(a, "https://sts.%s.amazonaws.com/", f->region);
        f->http.tls.authorities = NULL; /* bucket.ca.location is for the S3 server, not for Amazon's STS */
    }
    const char *form = arena_printf(a,
                                    "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=%s&"
                                    "RoleSessionName=%s&WebIdentityToken=%s",
                                    query_encode(a, role), query_encode(a, session), query_encode(a, token));
    f->http.content_type = "application/x-www-form-urlencoded";
    f->http.content = SLICE(form);
    const char *response;
    err = ask(f, "POST", url, NULL, &response);

    const struct slice root = xml_root(SLICE(response), "AssumeRoleWithWebIdentityResponse");
    const struct slice key = xml_child(xml_child(root, "AssumeRoleWithWebIdentityResult"), "Credentials");
    f->key = (struct access_key){xml_text(a, key, "AccessKeyId"), xml_text(a, key, "SecretAccessKey"),
                                 xml_text(a, key, "SessionToken")};
    return err;
}

/* Like ask(), but for the container's or the instance's own service, which no proxy could reach. */
static enum err ask_locally(struct fetch *f, const char *method, const char *url, const char *header,
                            const char **response)
{
    f->http.uses_proxy = false;
    f->http.total_ms = LOCAL_TIMEOUT_MS;
    return ask(f, method, url, header, response);
}

static const char *member_text(const struct doc *object, const char *name)
{
    return (const char *)doc_string(doc_get(object, name)).p ?: "";
}

/* Gets f->key from the container's or the instance's service. Both send the key in the same JSON form. */
static enum err ask_locally_for_key(struct fetch *f, const char *url, const char *header)
{
    const char *response;
    const enum err err = ask_locally(f, "GET", url, header, &response);
    struct schema_work work = schema_work_begin(f->arena, 0);
    const struct doc *key = schema_parse_json(&work, SLICE(response));

    f->key = (struct access_key){member_text(key, "AccessKeyId"), member_text(key, "SecretAccessKey"),
                                 member_text(key, "Token")};
    return err;
}

static enum err fetch_from_container(struct fetch *f, const char *uri)
{
    const char *token = io_env(f->io, "AWS_CONTAINER_AUTHORIZATION_TOKEN");
    const char *token_path = io_env(f->io, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    const char *url = uri[0] == '/' ? arena_printf(f->arena, CONTAINER_SERVICE "%s", uri) : uri;

    if (token_path) {
        const enum err err = read_token(f, token_path, &token);

        if (err)
            return err;
    }
    const char *header = token ? arena_printf(f->arena, "Authorization: %s", token) : NULL;
    return ask_locally_for_key(f, url, header);
}

/* Gets a key from the instance's metadata service, with three requests: for a session token, for the name of
 * the instance's role, and for that role's key. */
static enum err fetch_from_instance(struct fetch *f, const char *unused)
{
    struct arena *a = f->arena;
    const char *service = io_env(f->io, "AWS_EC2_METADATA_SERVICE_ENDPOINT") ?: INSTANCE_SERVICE;
    const char *latest =
        arena_printf(a, "%s%slatest", service, service[strlen(service) - 1] == '/' ? "" : "/");
    const char *roles = arena_printf(a, "%s/meta-data/iam/security-credentials/", latest);
    const char *is_disabled = io_env(f->io, "AWS_EC2_METADATA_DISABLED") ?: "";

    if (slice_is_true(SLICE(is_disabled)))
        return bucket_fail(f->call, E_ACCESS, "AWS_EC2_METADATA_DISABLED is true");

    const char *token;
    enum err err = ask_locally(f, "PUT", arena_printf(a, "%s/api/token", latest),
                               "X-aws-ec2-metadata-token-ttl-seconds: 60", &token);
    if (err)
        return err;

    const char *header = arena_printf(a, "X-aws-ec2-metadata-token: %s", token);
    const char *role;
    err = ask_locally(f, "GET", roles, header, &role);
    if (err)
        return err;
    return ask_locally_for_key(f, arena_printf(a, "%s%s", roles, role), header);
}

static const struct key_source SOURCES[] = {
    {"AWS_WEB_IDENTITY_TOKEN_FILE", "the web identity", fetch_for_web_identity},
    {"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "the container", fetch_from_container},
    {"AWS_CONTAINER_CREDENTIALS_FULL_URI", "the container", fetch_from_container},
    {NULL, "bucket.access.key, the environment or the instance", fetch_from_instance},
};

static struct access_key copy_key(struct arena *a, const struct access_key *key)
{
    return (struct access_key){arena_str(a, SLICE(key->id)), arena_str(a, SLICE(key->secret)),
                               arena_str(a, SLICE(key->token))};
}

static const char *environment_or_empty(struct io *io, const char *variable)
{
    return io_env(io, variable) ?: "";
}

static bool is_half_set(const struct access_key *key)
{
    const bool has_id = *key->id;
    const bool has_secret = *key->secret;

    return has_id != has_secret;
}

/* Returns the first source of temporary keys that the environment selects. */
static const struct key_source *choose_source(struct io *io)
{
    const struct key_source *source = SOURCES;

    while (source->variable && !io_env(io, source->variable))
        source++;
    return source;
}

enum err credentials_init(struct bucket_call *c, struct credentials *k, const struct config *settings,
                          const char *region)
{
    struct io *io = bucket_io(c->bucket);
    const char *id = config_str(settings, C_bucket_access_key) ?: "";
    const char *secret = config_str(settings, C_bucket_secret_key) ?: "";
    struct access_key key = {id, secret, ""};

    *k = (struct credentials){.region = region};
    arena_init(&k->memory, io_heap(io), SIZE_MAX);
    if (is_half_set(&key))
        return bucket_fail(c, E_INVALID_CONFIG,
                           "set both bucket.access.key and bucket.secret.key, or neither");
    if (!*key.id)
        key = (struct access_key){environment_or_empty(io, "AWS_ACCESS_KEY_ID"),
                                  environment_or_empty(io, "AWS_SECRET_ACCESS_KEY"),
                                  environment_or_empty(io, "AWS_SESSION_TOKEN")};
    if (is_half_set(&key))
        return bucket_fail(c, E_INVALID_CONFIG,
                           "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither");
    k->key = copy_key(&k->memory, &key);
    if (!*key.id)
        k->source = choose_source(io);
    return E_OK;
}

void credentials_drop(struct credentials *k)
{
    arena_drop(&k->memory);
}

enum err credentials_get(struct bucket_call *c, struct credentials *k, const struct http_call *http,
                         struct arena *a, struct access_key *out)
{
    struct io *io = bucket_io(c->bucket);
    const int64_t now = io_clock(io);

    io_lock(io);
    const bool is_due = !*k->key.id || now >= k->renew_at;
    const bool renews = k->source && is_due;
    if (renews)
        k->renew_at = now + RETRY_S * NS_PER_S; /* other threads go on with the old key */
    *out = copy_key(a, &k->key);
    io_unlock(io);
    if (!renews)
        return E_OK;

    struct fetch f = {.call = c, .io = io, .arena = a, .region = k->region, .http = *http};
    const char *value_of_variable = k->source->variable ? io_env(io, k->source->variable) : NULL;
    enum err err = k->source->fetch(&f, value_of_variable);
    const bool has_new_key = !err && *f.key.id && *f.key.secret;
    if (!err && !has_new_key)
        err = bucket_fail(c, E_ACCESS, "the response has no key");
    if (err && *out->id)
        return E_OK; /* the old key stays in use */
    if (err)
        return bucket_fail(c, err, "no credentials come from %s: %s", k->source->name, c->why);

    io_lock(io);
    arena_reset(&k->memory);
    k->key = copy_key(&k->memory, &f.key);
    k->renew_at = now + RENEW_S * NS_PER_S;
    io_unlock(io);
    *out = f.key;
    return E_OK;
}

bool credentials_expire(struct io *io, struct credentials *k)
{
    io_lock(io);
    const bool may_renew = k->source && *k->key.id;
    k->renew_at = 0;
    io_unlock(io);
    return may_renew;
}
