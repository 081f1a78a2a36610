/* The HTTP client, with libcurl. Its first use loads the library, so other nodes and commands need neither the package nor its memory. */
#include "base/http_client.h"
#include "base/linux/io_uv_internal.h"
#include <curl/curl.h>
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { HEAD_MAX = 64 << 10 };

/* clang-format off */
#define FUNCTIONS(X) \
    X(global_init) X(slist_append) X(slist_free_all) X(url) X(url_set) X(url_cleanup) \
    X(easy_init) X(easy_setopt) X(easy_getinfo) X(easy_strerror) X(easy_cleanup) \
    X(multi_init) X(multi_add_handle) X(multi_perform) X(multi_poll) X(multi_info_read) X(multi_remove_handle) X(multi_cleanup)
/* clang-format on */

#define FIELD(name) __typeof__(curl_##name) *name;
static struct {
    pthread_once_t once;
    char why[HTTP_WHY_MAX]; /* why the library can't be loaded; empty: it is loaded */
    FUNCTIONS(FIELD)
} lib = {.once = PTHREAD_ONCE_INIT};

static bool fail(char why[HTTP_WHY_MAX], const char *reason)
{
    (void)snprintf(why, HTTP_WHY_MAX, "%s", reason);
    return false;
}

static void load_library(void)
{
    void *so = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);

    if (!so) {
        (void)snprintf(lib.why, sizeof(lib.why), "libcurl can't be loaded; install the package libcurl4 (%s)",
                       dlerror());
        return;
    }
#define FIND(name)                                                                                           \
    lib.name = (__typeof__(lib.name))dlsym(so, "curl_" #name);                                               \
    if (!lib.name)                                                                                           \
        fail(lib.why, "libcurl lacks curl_" #name);
    FUNCTIONS(FIND)
    if (!lib.why[0] && lib.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        fail(lib.why, "libcurl can't be initialized");
}

bool http_check_url(const char *url, char why[HTTP_WHY_MAX])
{
    const size_t scheme = strncasecmp(url, "https://", 8) == 0  ? 8
                          : strncasecmp(url, "http://", 7) == 0 ? 7
                                                                : 0;

    ASSERT(pthread_once(&lib.once, load_library) == 0);
    if (lib.why[0])
        return fail(why, lib.why);
    CURLU *parsed = lib.url();
    const bool is_valid = scheme && url[scheme] != '/' &&
                          lib.url_set(parsed, CURLUPART_URL, url, CURLU_DISALLOW_USER) == CURLUE_OK;

    lib.url_cleanup(parsed);
    return is_valid || fail(why, "a URL of a web server must be http://HOST/PATH or https://HOST/PATH");
}

struct transfer {
    struct http_call *call;
    struct bytes *body;
    CURL *easy;
    CURLcode result;
    struct curl_slist *headers;
    size_t head_bytes; /* of the response */
};

/* An option that this libcurl lacks fails the transfer, because it may be one that protects it. */
#define SET(t, option, value) ((t)->result = (t)->result ?: lib.easy_setopt((t)->easy, option, value))

static void set_pem(struct transfer *t, CURLoption option, const char *pem)
{
    if (pem)
        SET(t, option, (&(struct curl_blob){(void *)pem, strlen(pem), CURL_BLOB_COPY}));
}

static const char *readable_path_in(const char *variable)
{
    const char *path = getenv(variable);

    return path && access(path, R_OK) == 0 ? path : NULL;
}

/* libcurl itself ignores OpenSSL's variables for the system's authorities. */
static void set_tls_options(struct transfer *t, const struct http_tls *tls)
{
    const long min = tls->refuses_1_2 ? CURL_SSLVERSION_TLSv1_3 : CURL_SSLVERSION_TLSv1_2;

    if (tls->authorities || getenv("SSL_CERT_FILE"))
        SET(t, CURLOPT_CAINFO, tls->authorities ? NULL : readable_path_in("SSL_CERT_FILE"));
    if (tls->authorities || getenv("SSL_CERT_DIR"))
        SET(t, CURLOPT_CAPATH, tls->authorities ? NULL : readable_path_in("SSL_CERT_DIR"));
    set_pem(t, CURLOPT_CAINFO_BLOB, tls->authorities);
    set_pem(t, CURLOPT_SSLCERT_BLOB, tls->certificates);
    set_pem(t, CURLOPT_SSLKEY_BLOB, tls->key);
    if (tls->ciphers_1_2)
        SET(t, CURLOPT_SSL_CIPHER_LIST, tls->ciphers_1_2);
    if (tls->ciphers_1_3)
        SET(t, CURLOPT_TLS13_CIPHERS, tls->ciphers_1_3);
    SET(t, CURLOPT_SSLVERSION, tls->refuses_1_3 ? min | CURL_SSLVERSION_MAX_TLSv1_2 : min);
    SET(t, CURLOPT_SSL_VERIFYHOST, tls->accepts_any_host ? 0L : 2L);
}

static void consume_body(struct transfer *t)
{
    if (t->call->consume)
        t->call->consume(t->call, t->body);
}

static size_t on_body(char *bytes, size_t one, size_t len, void *arg)
{
    struct transfer *t = arg;

    if (t->body->len + len > t->call->body_max)
        return 0;
    bytes_add(t->body, bytes, len);
    consume_body(t);
    return len;
}

/* libcurl keeps all headers, and some versions have no limit for them. */
static size_t on_header(char *bytes, size_t one, size_t len, void *arg)
{
    struct transfer *t = arg;

    t->head_bytes += len;
    return t->head_bytes > HEAD_MAX ? 0 : len;
}

static void add_header(struct transfer *t, const char *name, const char *value)
{
    char line[128];

    (void)snprintf(line, sizeof(line), "%s: %s", name, value);
    t->headers = lib.slist_append(t->headers, line);
}

static void set_options(struct transfer *t)
{
    _Static_assert(HTTP_WHY_MAX >= CURL_ERROR_SIZE, "libcurl writes its message there");
    struct http_call *call = t->call;

    add_header(t, "Accept", call->accept ? call->accept : "*/*");
    if (call->content_type) {
        add_header(t, "Content-Type", call->content_type);
        SET(t, CURLOPT_POSTFIELDSIZE, (long)call->content.len);
        SET(t, CURLOPT_POSTFIELDS, call->content.p ? (const char *)call->content.p : "");
    }
    if (call->token) {
        SET(t, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
        SET(t, CURLOPT_XOAUTH2_BEARER, call->token);
    }
    SET(t, CURLOPT_CUSTOMREQUEST, call->method);
    SET(t, CURLOPT_PATH_AS_IS, 1L);
    SET(t, CURLOPT_URL, call->url);
    SET(t, CURLOPT_HTTPHEADER, t->headers);
    SET(t, CURLOPT_USERNAME, call->user);
    SET(t, CURLOPT_PASSWORD, call->password);
    SET(t, CURLOPT_PROXY, "");
    SET(t, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(t, CURLOPT_NOSIGNAL, 1L);
    SET(t, CURLOPT_CONNECTTIMEOUT_MS, (long)call->timeout_ms);
    SET(t, CURLOPT_LOW_SPEED_LIMIT, 1L);
    SET(t, CURLOPT_LOW_SPEED_TIME, (call->timeout_ms + 999L) / 1000);
    SET(t, CURLOPT_TIMEOUT_MS, (long)call->total_ms);
    SET(t, CURLOPT_ERRORBUFFER, call->why);
    SET(t, CURLOPT_HEADERFUNCTION, on_header);
    SET(t, CURLOPT_HEADERDATA, t);
    SET(t, CURLOPT_WRITEFUNCTION, on_body);
    SET(t, CURLOPT_WRITEDATA, t);
    set_tls_options(t, &call->tls);
}

/* curl_easy_perform() would notice a cancellation only once a second. */
static CURLcode perform(struct transfer *t)
{
    CURLM *multi = lib.multi_init();
    CURLMcode error = lib.multi_add_handle(multi, t->easy);
    int running, left;

    while (!error && lib.multi_perform(multi, &running) == CURLM_OK && running && !t->call->canceled) {
        consume_body(t);
        error = lib.multi_poll(multi, NULL, 0, HTTP_CANCEL_MS, NULL);
    }
    const CURLMsg *done = lib.multi_info_read(multi, &left);
    const CURLcode result = done ? done->data.result : CURLE_ABORTED_BY_CALLBACK;

    (void)lib.multi_remove_handle(multi, t->easy);
    (void)lib.multi_cleanup(multi);
    return result;
}

bool http_call(struct io *io, struct http_call *call, struct bytes *body)
{
    long status = 0;

    ASSERT(body->len == 0 && (!loop_current() || loop_current()->kind == LOOP_DISK));
    call->why[0] = 0;
    if (!http_check_url(call->url, call->why))
        return false;
    if (call->token && strpbrk(call->token, "\r\n"))
        return fail(call->why, "the token has a line break");
    struct transfer t = {.call = call, .body = body, .easy = lib.easy_init()};

    set_options(&t);
    if (t.result == CURLE_OK)
        t.result = perform(&t);
    (void)lib.easy_getinfo(t.easy, CURLINFO_RESPONSE_CODE, &status);
    call->status = (int)status;
    lib.easy_cleanup(t.easy);
    lib.slist_free_all(t.headers);
    if (t.result == CURLE_WRITE_ERROR)
        return fail(call->why, "the response is too large");
    if (t.result != CURLE_OK && !call->why[0])
        return fail(call->why, lib.easy_strerror(t.result));
    return t.result == CURLE_OK;
}
