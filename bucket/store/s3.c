/* A bucket on a server that speaks S3. weir needs five requests: PutObject, GetObject, DeleteObject,
 * CopyObject and ListObjectsV2. Each request can be repeated without harm. So every failure is retried,
 * unless the object is missing or archived, the bucket is full, or the server refuses the access key. Valid
 * names of objects need no encoding in a URL's path. */
#include "base/crypto/crypto.h"
#include "base/crypto/crypto_md5.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "base/whole_file.h"
#include "bucket/store/credentials.h"
#include "bucket/store/internal.h"
#include "bucket/store/xml.h"
#include "net/backoff.h"

enum {
    ATTEMPTS = 4,               /* for each request, unless bucket_set_patience() allows more */
    BACKOFFS_PER_TIMEOUT = 100, /* the first back-off is this fraction of bucket.timeout.ms */
    TIMEOUTS_PER_REQUEST = 60,  /* a response that trickles in fails after this many timeouts */
    ANNOUNCE_EVERY_S = 30,
    DOCUMENT_MAX = 4 << 20,
    /* A listing fails after this many pages in a row without an object. A bucket with versioning sends empty
     * pages where many objects were removed. */
    EMPTY_PAGES_MAX = 10000,
};

struct s3 {
    const char *endpoint; /* "" for Amazon's own servers */
    const char *region, *bucket_name;
    const char *origin;    /* SCHEME://HOST */
    const char *path;      /* the bucket's path in a URL; "" if the host names the bucket */
    const char *prefix;    /* all keys begin with this; it is empty, or ends with a slash */
    const char *kms_key;   /* "" if the bucket's default encryption applies */
    struct http_call http; /* what all requests have in common */
    struct credentials credentials;
    atomic_bool is_confirmed; /* the endpoint has responded as S3 does */
    /* The io_clock() time from which the operator may be told again of an outage. */
    _Atomic int64_t announce_wait_at;
};

/* ---- opening ---- */

/* Returns a copy of the first value that is set: the setting's, or that of one of two environment variables.
 * Returns "" if none is set. */
static char *setting_or_environment(struct bucket *b, const char *setting, const char *variable,
                                    const char *other_variable)
{
    const char *value = setting;

    if (!value || !*value)
        value = io_env(b->io, variable);
    if (!value)
        value = io_env(b->io, other_variable) ?: "";
    return arena_str(&b->arena, SLICE(value));
}

static const char *host_of(const struct s3 *s)
{
    return strstr(s->origin, "://") + strlen("://");
}

/* Works out the origin, the path and the prefix of all requests. `location` is BUCKET/PREFIX. A URL names the
 * bucket either in its host (https://BUCKET.HOST/KEY), which S3 calls a virtual host, or in its path
 * (https://HOST/BUCKET/KEY). */
static enum err locate(struct bucket_call *c, const char *location, char *endpoint, bool has_virtual_hosts)
{
    struct s3 *s = c->bucket->s3;
    struct arena *a = &c->bucket->arena;
    char why[HTTP_WHY_MAX];

    if (!bucket_name_is_valid(location))
        return bucket_fail(c, E_INVALID_CONFIG,
                           "bucket.url must be s3://BUCKET/PREFIX, with only letters, digits and - _ . /");
    if (!bucket_name_is_valid(s->region) || strchr(s->region, '/'))
        return bucket_fail(c, E_INVALID_CONFIG, "bucket.region must be a name such as eu-west-1");
    if (*endpoint && endpoint[strlen(endpoint) - 1] == '/')
        endpoint[strlen(endpoint) - 1] = 0;
    s->endpoint = endpoint;
    s->origin = endpoint;
    s->bucket_name = arena_str(a, slice_of(location, strcspn(location, "/")));
    s->prefix = strchr(arena_printf(a, "%s/%s", location, c->bucket->folder), '/') + 1;
    s->path = arena_printf(a, "/%s", s->bucket_name);
    if (!*endpoint && strchr(s->bucket_name, '.')) {
        /* Amazon's certificate wouldn't match a virtual host whose bucket has a dot in its name. */
        s->origin = arena_printf(a, "https://s3.%s.amazonaws.com", s->region);
    } else if (!*endpoint) {
        s->origin = arena_printf(a, "https://%s.s3.%s.amazonaws.com", s->bucket_name, s->region);
        s->path = "";
    } else if (has_virtual_hosts && http_check_url(endpoint, why)) {
        const int scheme_len = (int)(host_of(s) - endpoint);

        s->origin = arena_printf(a, "%.*s%s.%s", scheme_len, endpoint, s->bucket_name, host_of(s));
        s->path = "";
    }
    if (!http_check_url(s->origin, why))
        return bucket_fail(c, E_INVALID_CONFIG, "%s can't be used: %s",
                           *endpoint ? "bucket.endpoint" : "bucket.url", why);
    if (strpbrk(host_of(s), "/?#"))
        return bucket_fail(c, E_INVALID_CONFIG,
                           "bucket.endpoint can't have a path; bucket.url names the bucket");
    return E_OK;
}

/* Reads the certificates of bucket.ca.location, by which TLS checks the server. */
static enum err read_authorities(struct bucket_call *c, const char *path)
{
    struct bucket *b = c->bucket;
    struct bytes pem = {.heap = c->heap};
    const enum err err = whole_file_read(b->io, path, DOCUMENT_MAX, &pem);

    b->s3->http.tls.authorities = pem.len ? arena_str(&b->arena, bytes_slice(&pem)) : "";
    b->s3->http.tls.authorities_path = arena_str(&b->arena, SLICE(path));
    bytes_drop(&pem);
    if (err || !strstr(b->s3->http.tls.authorities, "CERTIFICATE-----"))
        return bucket_fail(c, E_INVALID_CONFIG, "bucket.ca.location=%s: %s", path,
                           err ? err_text(err) : "it has no certificate in PEM");
    return E_OK;
}

static enum err s3_open(struct bucket_call *c, const struct config *settings, const char *location)
{
    struct bucket *b = c->bucket;
    struct s3 *s = arena_alloc(&b->arena, sizeof(*s));
    const char *region =
        setting_or_environment(b, config_str(settings, C_bucket_region), "AWS_REGION", "AWS_DEFAULT_REGION");
    char *endpoint = setting_or_environment(b, config_str(settings, C_bucket_endpoint), "AWS_ENDPOINT_URL_S3",
                                            "AWS_ENDPOINT_URL");
    const char *authorities = config_str(settings, C_bucket_ca_location);
    const int timeout_ms = (int)config_int(settings, C_bucket_timeout_ms);

    b->s3 = s;
    s->region = *region ? region : "us-east-1";
    s->http = (struct http_call){
        .session = http_session_new(b->io),
        .uses_proxy = true,
        .timeout_ms = timeout_ms,
        .total_ms = timeout_ms < INT32_MAX / TIMEOUTS_PER_REQUEST ? timeout_ms * TIMEOUTS_PER_REQUEST : 0,
        .body_max = DOCUMENT_MAX};
    s->kms_key = arena_str(&b->arena, SLICE(config_str(settings, C_bucket_kms_key) ?: ""));
    enum err err = credentials_init(c, &s->credentials, settings, s->region);
    if (!err)
        err = locate(c, location, endpoint, config_bool(settings, C_bucket_virtual_hosts));
    if (!err && authorities && *authorities)
        err = read_authorities(c, authorities);
    return err;
}

bool bucket_servers_differ(const struct bucket *a, const struct bucket *b)
{
    return a->kind == &BUCKET_S3 && b->kind == &BUCKET_S3 && strcmp(a->s3->endpoint, b->s3->endpoint) != 0;
}

static void s3_close(struct bucket *b)
{
    if (!b->s3)
        return;
    http_session_drop(b->io, b->s3->http.session);
    credentials_drop(&b->s3->credentials);
}

/* ---- one request ---- */

/* One request to S3, which may take several attempts. */
struct request {
    const char *method;
    const char *name;            /* the object; NULL if the request is for the whole bucket */
    const char *query;           /* may be NULL */
    const struct slice *content; /* only for PutObject */
    const struct s3 *copy_from;  /* only for CopyObject */
    struct http_range range;
    const char *root;   /* the response must be an XML document with this root; NULL allows any response */
    struct bytes *body; /* gets the response's body; NULL if the caller doesn't need the body */
    _Atomic uint64_t *count; /* the statistic that counts each attempt */
    int status;              /* the HTTP status of the last attempt; 0 if that attempt had no response */
};

static bool is_put(const struct request *r)
{
    return r->content || r->copy_from;
}

/* The error codes of S3 for which the operator gets advice. */
static const struct refusal {
    const char *code;
    enum err err;
    const char *advice;
} REFUSALS[] = {
    {"NoSuchBucket", E_IO, "create the bucket, or correct bucket.url"},
    {"PermanentRedirect", E_IO, "set bucket.region to the bucket's region"},
    {"AuthorizationHeaderMalformed", E_IO, "set bucket.region to the bucket's region"},
    {"IllegalLocationConstraintException", E_IO, "set bucket.region to the bucket's region"},
    {"RequestTimeTooSkewed", E_ACCESS, "correct the clock of this machine or of the server"},
    {"InvalidAccessKeyId", E_ACCESS, "check bucket.access.key and bucket.endpoint"},
    {"SignatureDoesNotMatch", E_ACCESS, "check bucket.secret.key"},
    {"ExpiredToken", E_ACCESS, "check the source of the temporary credentials"},
    {"InvalidToken", E_ACCESS, "check the source of the temporary credentials"},
    {"InvalidObjectState", E_CORRUPT_MESSAGE,
     "the object is archived; no lifecycle rule may archive weir's objects"},
    {"AccessDenied", E_ACCESS, "a node needs s3:GetObject, s3:PutObject, s3:DeleteObject and s3:ListBucket"},
};

/* Returns true if a refusal says that the bucket is full. Servers share no code for that. MinIO and Ceph send
 * 507 for full disks, and XMinioAdminBucketQuotaExceeded or QuotaExceeded for a quota. Garage sends
 * AccessDenied with "size quota is reached". SeaweedFS sends only InternalError. */
static bool says_full(int status, const char *refusal)
{
    if (status == 507)
        return true;
    if (status == 429 || status == 503) /* a quota of requests, not of space */
        return false;
    return strstr(refusal, "QuotaExceeded") || strstr(refusal, "quota is reached");
}

/* Turns a response that reports no success into an error of the bucket, with advice for the operator. */
static enum err explain_refusal(struct bucket_call *c, struct arena *a, const struct request *r)
{
    const int status = r->status;
    const struct slice error = xml_root(bytes_slice(r->body), "Error");
    const char *code = xml_text(a, error, "Code");
    const char *what =
        arena_printf(a, "the server responds %d %.40s (%.140s)", status, code, xml_text(a, error, "Message"));

    if (*code)
        c->bucket->s3->is_confirmed = true;
    if (is_put(r) && says_full(status, what))
        return bucket_fail(c, E_FULL, "%s", what);
    if (is_put(r) && strcmp(code, "InternalError") == 0)
        return bucket_fail(c, E_IO, "%s; if the bucket is full, " WAY_OUT_OF_FULL_BUCKET, what);
    /* A 404 alone doesn't prove that an object is missing, because a proxy may have sent the 404. */
    const bool needs_existing_object = r->name && !r->content;
    if (needs_existing_object && status == 404 && strcmp(code, "NoSuchKey") == 0)
        return bucket_fail(c, E_NOENT, "there is no such object");
    for (size_t i = 0; i < sizeof(REFUSALS) / sizeof(REFUSALS[0]); i++)
        if (strcmp(code, REFUSALS[i].code) == 0)
            return bucket_fail(c, REFUSALS[i].err, "%s; %s", what, REFUSALS[i].advice);
    if (!*code)
        what = arena_printf(a, "%s responds %d, but not in the format of S3", c->bucket->s3->origin, status);
    return bucket_fail(c, status == 403 ? E_ACCESS : E_IO, "%s", what);
}

/* Adds a checksum of the request's content, so that the server refuses bytes that were damaged on the way.
 * All servers check Content-MD5, and buckets with locked objects demand it. SHA-256 serves where the system
 * forbids MD5. */
static void add_payload_hash(struct arena *a, const struct slice *content, struct signed_request *to)
{
    struct bytes header = {.heap = a->heap};
    uint8_t md5[MD5_LEN];

    if (!content || !md5_make(*content, md5)) {
        to->payload_hash = sha256_hex(a, content ? *content : SLICE(""));
        return;
    }
    bytes_printf(&header, "content-md5:");
    base64_add(&header, slice_of(md5, sizeof(md5)));
    to->headers[to->n_headers++] = arena_str(a, bytes_slice(&header));
    to->payload_hash = "UNSIGNED-PAYLOAD";
    bytes_drop(&header);
}

/* Returns the path and the headers that all attempts of the request share. Each attempt signs a copy. */
static struct signed_request make_head(struct arena *a, const struct s3 *s, const struct request *r)
{
    struct signed_request head = {
        .method = r->method, .path = *s->path ? s->path : "/", .query = r->query ?: ""};

    if (r->name)
        head.path = arena_printf(a, "%s/%s%s", s->path, s->prefix, r->name);
    head.headers[head.n_headers++] = arena_printf(a, "host:%s", host_of(s));
    if (r->content)
        head.headers[head.n_headers++] = "content-type:application/octet-stream";
    if (r->copy_from)
        head.headers[head.n_headers++] = arena_printf(
            a, "x-amz-copy-source:/%s/%s%s", r->copy_from->bucket_name, r->copy_from->prefix, r->name);
    if (is_put(r) && *s->kms_key) {
        head.headers[head.n_headers++] = "x-amz-server-side-encryption:aws:kms";
        head.headers[head.n_headers++] =
            arena_printf(a, "x-amz-server-side-encryption-aws-kms-key-id:%s", s->kms_key);
    }
    add_payload_hash(a, r->content, &head);
    return head;
}

/* Returns true if the last attempt has a status of 2xx, and the XML document that the request expects. */
static bool is_success(const struct request *r)
{
    if (r->status / 100 != 2)
        return false;
    return !r->root || xml_root(bytes_slice(r->body), r->root).p;
}

/* Signs the request with the current access key, sends it once, and judges the response. */
static enum err attempt(struct bucket_call *c, struct arena *a, struct request *r, struct signed_request head)
{
    struct bucket *b = c->bucket;
    struct http_call http = b->s3->http;
    struct access_key key;

    http.canceled_with[0] = &b->canceled;
    http.canceled_with[1] = c->canceled;
    const enum err err = credentials_get(c, &b->s3->credentials, &http, a, &key);
    if (err)
        return err;
    signature_add(a, &head, &key, b->s3->region, io_wall_ms(b->io));
    http.method = r->method;
    http.url = arena_printf(a, "%s%s%s%s", b->s3->origin, head.path, r->query ? "?" : "", head.query);
    http.headers = head.headers;
    http.n_headers = head.n_headers;
    http.content = r->content ? *r->content : SLICE_NULL;
    http.range = r->range;
    http.never_repeats = c->never_repeats;
    r->body->len = 0;
    r->status = 0;
    ++*r->count;
    if (!http_call(b->io, &http, r->body)) {
        const char *advice =
            strstr(http.why, "certificate") ? "; check bucket.endpoint and bucket.ca.location" : "";

        return bucket_fail(c, E_IO, "%s: %s%s", b->s3->origin, http.why, advice);
    }
    r->status = http.status;
    if (r->range.len && http.status == 416) /* the object ends before the range */
        r->body->len = 0;
    else if (!is_success(r))
        return explain_refusal(c, a, r);
    b->s3->is_confirmed = true;
    return E_OK;
}

/* Waits before the next attempt. The delay is random, so that the nodes of a cluster don't all come back at
 * once. */
static enum err back_off(struct bucket_call *c, int failures)
{
    const int timeout_ms = c->bucket->s3->http.timeout_ms;
    const int64_t ms = backoff_ms(failures, 1 + timeout_ms / BACKOFFS_PER_TIMEOUT, timeout_ms);
    uint32_t random;

    io_random(c->bucket->io, &random, sizeof(random));
    return bucket_wait(c, ms / 2 + random % ms);
}

/* Returns true if time may mend a failure with this HTTP status. */
static bool is_transient(int status)
{
    const bool is_incomplete = status < 300; /* there was no response, or it broke off after its status 200 */
    const bool is_timeout_or_throttle = status == 408 || status == 429;
    const bool is_server_error = status >= 500 && status != 501; /* 501 is "not implemented" */

    return is_incomplete || is_timeout_or_throttle || is_server_error;
}

/* Returns true if a request whose usual attempts have all failed is still retried (see struct
 * bucket_patience). Many threads may wait at once, and only one of them tells the operator. */
static bool keeps_waiting(struct bucket_call *c, struct arena *a, const struct request *r, int64_t began)
{
    const struct bucket_patience *patience = &c->bucket->patience;
    struct s3 *s = c->bucket->s3;
    const int64_t now = io_clock(c->bucket->io);
    const int64_t left_ms = patience->ms - (now - began) / NS_PER_MS;
    int64_t announce_at = s->announce_wait_at;

    if (left_ms <= 0 || !s->is_confirmed || !is_transient(r->status))
        return false;
    if (now >= announce_at &&
        atomic_compare_exchange_strong(&s->announce_wait_at, &announce_at, now + ANNOUNCE_EVERY_S * NS_PER_S))
        patience->announce(patience->arg, arena_printf(a, "waiting for the bucket, for up to %s more: %s",
                                                       text_of_duration(a, left_ms / 1000), c->why));
    return true;
}

/* Sends the request, and retries it with a back-off while it fails with E_IO. */
static enum err send_request(struct bucket_call *c, struct request *r)
{
    struct bucket *b = c->bucket;
    const int64_t began = io_clock(b->io);
    struct bytes unneeded = {.heap = c->heap};
    struct arena a;

    arena_init(&a, c->heap, SIZE_MAX);
    r->body = r->body ?: &unneeded;
    const struct signed_request head = make_head(&a, b->s3, r);
    enum err err = attempt(c, &a, r, head);
    /* A temporary access key may have expired. Then a renewed key gets one more attempt. */
    if (err == E_ACCESS && credentials_expire(b->io, &b->s3->credentials))
        err = attempt(c, &a, r, head);
    for (int attempts = 1; err == E_IO && !c->never_repeats; attempts++) {
        if (r->copy_from && !is_transient(r->status))
            break; /* a refused copy is made by a download instead: see s3_copy() */
        if (attempts >= ATTEMPTS && !keeps_waiting(c, &a, r, began))
            break;
        err = back_off(c, attempts - 1);
        if (!err)
            err = attempt(c, &a, r, head);
    }
    if (r->body == &unneeded)
        r->body = NULL;
    bytes_drop(&unneeded);
    arena_drop(&a);
    /* A cancellation breaks off the HTTP call, which must not count as a failure of the bucket. */
    if (err && bucket_wait(c, 0))
        return E_CANCELED;
    return err;
}

/* ---- objects ---- */

static enum err s3_put(struct bucket_call *c, const char *name, struct slice content)
{
    return send_request(c, &(struct request){"PUT", name, .content = &content, .count = &c->bucket->puts});
}

static enum err s3_get(struct bucket_call *c, const char *name, int64_t at, size_t len, struct bytes *to)
{
    return send_request(
        c, &(struct request){"GET", name, .range = {at, len}, .body = to, .count = &c->bucket->gets});
}

static enum err s3_remove(struct bucket_call *c, const char *name)
{
    return send_request(c, &(struct request){"DELETE", name, .count = &c->bucket->removals});
}

/* Lets the server copy the object. The server sends the status 200 before it has copied, so only the
 * response's document tells whether the copy has succeeded. */
static enum err s3_copy(struct bucket_call *c, const struct bucket *from, const char *name)
{
    struct request r = {"PUT", name, .copy_from = from->s3, .root = "CopyObjectResult",
                        .count = &c->bucket->puts};

    if (bucket_servers_differ(from, c->bucket))
        return E_ACCESS;
    const enum err err = send_request(c, &r);
    /* A server may refuse because this key can't read the source, because it keeps its tenants apart, or
     * because it can't copy at all. E_ACCESS makes the caller download the object instead. */
    const bool has_failed = err == E_IO || err == E_NOENT;
    return has_failed && !is_transient(r.status) ? E_ACCESS : err;
}

/* ---- lists ---- */

/* The state of a listing, which the server sends in pages. */
struct listing {
    struct bucket_call *call;
    bool of_folders;
    const char *prefix; /* of the listed keys: the folder's prefix, and then the caller's */
    bucket_list_fn visit;
    void *arg;
    char *token;     /* asks for the next page; NULL for the first page */
    int empty_pages; /* the pages since the last valid name */
    bool is_done;
};

/* Returns true if the listed object can't be read. Other storage classes, even GLACIER_IR, can be read at
 * once. */
static bool is_archived(struct slice entry)
{
    const struct slice storage_class = xml_child(entry, "StorageClass");

    return slice_is(storage_class, "GLACIER") || slice_is(storage_class, "DEEP_ARCHIVE");
}

/* Passes one entry of a page to the caller of the listing. Returns false if the entry is malformed. */
static bool read_entry(struct listing *l, struct arena *a, struct slice entry)
{
    const char *key = xml_text(a, entry, l->of_folders ? "Prefix" : "Key");
    int64_t size = 0;

    if (!*key || !slice_starts_with(SLICE(key), l->prefix))
        return false;
    if (!l->of_folders && !slice_int(xml_child(entry, "Size"), 0, INT64_MAX, &size))
        return false;
    const char *name = key + strlen(l->call->bucket->s3->prefix);
    if (l->of_folders)
        name = arena_str(a, slice_of(name, strcspn(name, "/")));
    if (bucket_name_is_valid(name)) {
        l->empty_pages = 0;
        l->is_done = !l->visit(l->arg, name, is_archived(entry) ? BUCKET_ARCHIVED : size);
    }
    return true;
}

/* Passes a page's entries to the caller of the listing, and keeps the token of the next page. Returns false
 * if the page is malformed. A listing that ends too early would make objects look unused, so the last page
 * must say that it is the last. */
static bool read_page(struct listing *l, struct arena *a, struct slice page)
{
    const char *token = xml_text(a, page, "NextContinuationToken");
    const char *entry_name = l->of_folders ? "CommonPrefixes" : "Contents";
    struct slice rest = page;

    l->empty_pages++;
    while (!l->is_done) {
        const struct slice entry = xml_next(&rest, entry_name);

        if (!entry.p)
            break;
        if (!read_entry(l, a, entry))
            return false;
    }
    l->is_done |= slice_is(xml_child(page, "IsTruncated"), "false");
    if (l->is_done)
        return true;
    /* A faulty server must not make the listing go on forever. */
    const bool repeats_token = l->token && strcmp(token, l->token) == 0;
    if (!*token || repeats_token || l->empty_pages > EMPTY_PAGES_MAX)
        return false;
    heap_free(l->call->heap, l->token);
    l->token = heap_str(l->call->heap, SLICE(token));
    return true;
}

static enum err list_page(struct listing *l, struct arena *a)
{
    struct bucket_call *c = l->call;
    struct bytes body = {.heap = c->heap};
    struct request r = {"GET", .root = "ListBucketResult", .body = &body, .count = &c->bucket->lists};
    const char *continuation =
        l->token ? arena_printf(a, "continuation-token=%s&", query_encode(a, l->token)) : "";

    r.query = arena_printf(a, "%s%slist-type=2&prefix=%s", continuation,
                           l->of_folders ? "delimiter=%2F&" : "", query_encode(a, l->prefix));
    enum err err = send_request(c, &r);
    if (!err && !read_page(l, a, xml_root(bytes_slice(&body), r.root)))
        err = bucket_fail(c, E_IO, "the server's list is malformed");
    bytes_drop(&body);
    return err;
}

static enum err s3_list(struct bucket_call *c, const char *prefix, bucket_list_fn visit, void *arg)
{
    struct listing l = {.call = c, .of_folders = !prefix, .visit = visit, .arg = arg};
    enum err err = E_OK;

    while (!err && !l.is_done) {
        struct arena a;

        arena_init(&a, c->heap, SIZE_MAX);
        l.prefix = arena_printf(&a, "%s%s", c->bucket->s3->prefix, prefix ?: "");
        err = bucket_wait(c, 0);
        if (!err)
            err = list_page(&l, &a);
        arena_drop(&a);
    }
    heap_free(c->heap, l.token);
    return err;
}

const struct bucket_kind BUCKET_S3 = {
    .scheme = "s3://",
    .open = s3_open,
    .close = s3_close,
    .put = s3_put,
    .get = s3_get,
    .remove = s3_remove,
    .copy = s3_copy,
    .list = s3_list,
};
