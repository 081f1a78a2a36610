/* Implements base/http_client.h with libcurl. The library is loaded at its first use, so a node or command
 * that sends no HTTP request needs neither the package nor its memory.
 *
 * The portable programs load whichever libcurl the system has. The oldest is 7.61, of Red Hat 8. */
#include "base/http_client.h"
#include "base/libc.h"
#include "base/reason.h"
#include "base/system/io_uv_internal.h"
#include <curl/curl.h>
#include <dlfcn.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    IDLE_MAX = 128, /* enough for all threads of a command to keep their connections (bucket/store/jobs.h) */
    HEAD_MAX = 64 << 10, /* for all headers of a response */
    SESSION_BUFFER_BYTES = 128 << 10,
    RESERVE_MAX = 128 << 20 /* the most memory that a response gets before its bytes arrive */
};

/* clang-format off */
#define FUNCTIONS(X) \
    X(global_init) X(slist_append) X(slist_free_all) \
    X(easy_init) X(easy_setopt) X(easy_getinfo) X(easy_strerror) X(easy_cleanup) \
    X(multi_init) X(multi_add_handle) X(multi_perform) X(multi_wait) X(multi_info_read) X(multi_remove_handle) X(multi_cleanup)
/* These are NULL with an old libcurl: the URL parser came with 7.62, and curl_multi_poll() with 7.66. */
#define NEWER_FUNCTIONS(X) X(url) X(url_set) X(url_cleanup) X(multi_poll)
/* clang-format on */

#define FIELD(name) typeof(curl_##name) *name;
static struct {
    pthread_once_t once;
    char why[HTTP_WHY_MAX]; /* why the library can't be loaded, or empty if it is loaded */
    FUNCTIONS(FIELD)
    NEWER_FUNCTIONS(FIELD)
} lib = {.once = PTHREAD_ONCE_INIT};

static bool fail(char why[HTTP_WHY_MAX], const char *reason)
{
    return fail_because(why, HTTP_WHY_MAX, "%s", reason);
}

static void load_library(void)
{
    void *so = dlopen(CURL_LIBRARY, RTLD_NOW | RTLD_LOCAL);

    if (!so) {
        (void)snprintf(lib.why, sizeof(lib.why), "libcurl can't be loaded; install the package libcurl4 (%s)",
                       dlerror());
        return;
    }
#define FIND(name) lib.name = (typeof(lib.name))dlsym(so, "curl_" #name);
#define REQUIRE(name)                                                                                        \
    if (!lib.name)                                                                                           \
        fail(lib.why, "libcurl lacks curl_" #name);
    FUNCTIONS(FIND)
    NEWER_FUNCTIONS(FIND)
    FUNCTIONS(REQUIRE)
    if (!lib.why[0] && lib.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        fail(lib.why, "libcurl can't be initialized");
}

/* Returns the length of the http:// or https:// with which `url` begins, or 0 if it has neither. */
static size_t scheme_len(const char *url)
{
    if (strncasecmp(url, "https://", strlen("https://")) == 0)
        return strlen("https://");
    if (strncasecmp(url, "http://", strlen("http://")) == 0)
        return strlen("http://");
    return 0;
}

/* Returns true if the URL has a host, and names no user. An old libcurl has no parser to ask, and finds the
 * URL's other mistakes only when it makes a request. */
static bool is_valid_url(const char *url)
{
    const char *host = url + scheme_len(url);
    const size_t host_len = strcspn(host, "/");

    if (host == url || host_len == 0)
        return false;
    if (!lib.url)
        return !memchr(host, '@', host_len) && !strpbrk(url, " \t\r\n");

    CURLU *parsed = lib.url();
    const CURLUcode result = lib.url_set(parsed, CURLUPART_URL, url, CURLU_DISALLOW_USER);

    lib.url_cleanup(parsed);
    return result == CURLUE_OK;
}

bool http_check_url(const char *url, char why[HTTP_WHY_MAX])
{
    ASSERT(pthread_once(&lib.once, load_library) == 0);
    if (lib.why[0])
        return fail(why, lib.why);
    if (!is_valid_url(url))
        return fail(why, "a URL of a web server must be http://HOST/PATH or https://HOST/PATH");
    return true;
}

/* libcurl keeps open connections and loaded CA certificates in a "multi handle", which only one thread at a
 * time may use. So a session has several handles, and each request takes one. */
struct http_session {
    CURLM *idle[IDLE_MAX]; /* protected by io_lock() */
    int n_idle;
};

struct http_session *http_session_new(struct io *io)
{
    return heap_alloc(io->heap, sizeof(struct http_session));
}

void http_session_drop(struct io *io, struct http_session *session)
{
    for (int i = 0; i < session->n_idle; i++)
        (void)lib.multi_cleanup(session->idle[i]);
    heap_free(io->heap, session);
}

static CURLM *take_multi(struct io *io, struct http_session *session)
{
    CURLM *multi = NULL;

    if (session) {
        io_lock(io);
        if (session->n_idle > 0)
            multi = session->idle[--session->n_idle];
        io_unlock(io);
    }
    return multi ?: lib.multi_init();
}

/* Gives the handle back to the session, or frees it if there is no session or the session is full. */
static void return_multi(struct io *io, struct http_session *session, CURLM *multi)
{
    bool is_kept = false;

    if (session) {
        io_lock(io);
        is_kept = session->n_idle < IDLE_MAX;
        if (is_kept)
            session->idle[session->n_idle++] = multi;
        io_unlock(io);
    }
    if (!is_kept)
        (void)lib.multi_cleanup(multi);
}

/* One request and its response. */
struct transfer {
    struct http_call *call;
    struct bytes *body;
    CURL *easy;
    CURLcode result;
    struct curl_slist *headers;
    size_t head_bytes; /* of the response */
    size_t skipped;    /* bytes of the response before the range */
    bool is_beyond_range;
};

/* Sets an option, unless an earlier option has failed. An option that this libcurl lacks fails the transfer,
 * because the option may be one that protects the transfer. */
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

/* The caller's CA certificates replace the system's. Without them, OpenSSL's variables SSL_CERT_FILE and
 * SSL_CERT_DIR apply, which libcurl itself would ignore. */
static void set_tls_options(struct transfer *t, const struct http_tls *tls)
{
    const long min = tls->refuses_1_2 ? CURL_SSLVERSION_TLSv1_3 : CURL_SSLVERSION_TLSv1_2;

    if (tls->authorities || getenv("SSL_CERT_FILE"))
        SET(t, CURLOPT_CAINFO, tls->authorities ? NULL : readable_path_in("SSL_CERT_FILE"));
    if (tls->authorities || getenv("SSL_CERT_DIR"))
        SET(t, CURLOPT_CAPATH, tls->authorities ? NULL : readable_path_in("SSL_CERT_DIR"));

    const bool was_ok = t->result == CURLE_OK;
    set_pem(t, CURLOPT_CAINFO_BLOB, tls->authorities);
    /* Before 7.77, libcurl takes CA certificates only from a file. */
    if (was_ok && t->result == CURLE_UNKNOWN_OPTION && tls->authorities_path)
        t->result = lib.easy_setopt(t->easy, CURLOPT_CAINFO, tls->authorities_path);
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

static int status_of(const struct transfer *t)
{
    long status = 0;

    (void)lib.easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &status);
    return (int)status;
}

/* Allocates the memory for the whole range at once. A body that grew step by step would be copied, and take
 * half as much memory again. */
static void reserve_range(struct transfer *t)
{
    curl_off_t announced = 0;

    (void)lib.easy_getinfo(t->easy, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &announced);
    if (announced > 0)
        bytes_more(t->body, min(min((size_t)announced, t->call->range.len), RESERVE_MAX));
    t->body->len = 0;
}

/* Adds those of the response's next bytes that lie in the requested range to the body. Returns false if the
 * rest of the response isn't needed. Only the status 206 says that the server has understood the range. With
 * another status the response is the whole resource, and the bytes before the range are skipped. */
static bool add_to_range(struct transfer *t, const char *bytes, size_t len)
{
    const struct http_range *range = &t->call->range;
    const size_t before = status_of(t) == 206 ? 0 : min(len, (size_t)range->at - t->skipped);
    const size_t within = min(len - before, range->len - t->body->len);

    if (t->body->len == 0)
        reserve_range(t);
    bytes_add(t->body, bytes + before, within);
    t->skipped += before;
    t->is_beyond_range = before + within < len;
    return !t->is_beyond_range;
}

/* Receives the next bytes of the body from libcurl. Returning less than `len` ends the transfer. */
static size_t on_body(char *bytes, size_t one, size_t len, void *arg)
{
    struct transfer *t = arg;

    if (t->call->range.len && status_of(t) / 100 == 2)
        return add_to_range(t, bytes, len) ? len : 0;
    if (t->body->len + len > t->call->body_max)
        return 0;
    bytes_add(t->body, bytes, len);
    consume_body(t);
    return len;
}

/* Limits the size of the response's headers. libcurl keeps all headers, and some versions have no limit of
 * their own. */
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

static void set_range(struct transfer *t, struct http_range range)
{
    char text[64];

    (void)snprintf(text, sizeof(text), "bytes=%" PRId64 "-%" PRIu64, range.at,
                   (uint64_t)range.at + range.len - 1);
    add_header(t, "Range", text);
}

/* These options only save time, so it is no error if this libcurl lacks one. */
static void set_session_options(struct transfer *t)
{
    (void)lib.easy_setopt(t->easy, CURLOPT_BUFFERSIZE, (long)SESSION_BUFFER_BYTES);
#if CURL_AT_LEAST_VERSION(7, 87, 0)
    char *bundle = NULL;

    /* Reading the system's CA certificates takes 50 ms. libcurl keeps them for later requests only if they
     * come from one file, without a directory. */
    if (lib.easy_getinfo(t->easy, CURLINFO_CAINFO, &bundle) == CURLE_OK && bundle)
        (void)lib.easy_setopt(t->easy, CURLOPT_CAPATH, NULL);
    /* A canceled call doesn't wait for a name server. */
    (void)lib.easy_setopt(t->easy, CURLOPT_QUICK_EXIT, 1L);
#endif
}

static void set_options(struct transfer *t)
{
    static_assert(HTTP_WHY_MAX >= CURL_ERROR_SIZE, "libcurl writes its message there");
    struct http_call *call = t->call;

    add_header(t, "Accept", call->accept ? call->accept : "*/*");
    for (int i = 0; i < call->n_headers; i++)
        t->headers = lib.slist_append(t->headers, call->headers[i]);
    if (call->range.len)
        set_range(t, call->range);
    if (call->session)
        set_session_options(t);
    if (call->content_type || (call->method && strcmp(call->method, "PUT") == 0)) {
        /* An empty Content-Type suppresses the one that libcurl would add. */
        add_header(t, "Content-Type", call->content_type ?: "");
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
    SET(t, CURLOPT_PROXY, call->uses_proxy ? NULL : "");
    SET(t, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    /* libcurl repeats a request only if it has reused a connection. */
    SET(t, CURLOPT_FRESH_CONNECT, (long)call->never_repeats);
    SET(t, CURLOPT_FORBID_REUSE, (long)call->never_repeats);
    SET(t, CURLOPT_NOSIGNAL, 1L);
    SET(t, CURLOPT_CONNECTTIMEOUT_MS, (long)call->timeout_ms);
    /* libcurl has no timeout for silence. Less than one byte a second, for that long, means the same. */
    SET(t, CURLOPT_LOW_SPEED_LIMIT, 1L);
    SET(t, CURLOPT_LOW_SPEED_TIME, (call->timeout_ms + 999L) / 1000);
    SET(t, CURLOPT_TCP_KEEPALIVE, (long)(call->timeout_ms == 0));
    SET(t, CURLOPT_TIMEOUT_MS, (long)call->total_ms);
    SET(t, CURLOPT_ERRORBUFFER, call->why);
    SET(t, CURLOPT_HEADERFUNCTION, on_header);
    SET(t, CURLOPT_HEADERDATA, t);
    SET(t, CURLOPT_WRITEFUNCTION, on_body);
    SET(t, CURLOPT_WRITEDATA, t);
    set_tls_options(t, &call->tls);
}

/* Waits until the transfer can go on, but at most HTTP_CANCEL_MS. curl_multi_wait() returns at once while the
 * transfer has no socket, as during a name lookup, so a short sleep keeps the thread from spinning. */
static CURLMcode await_progress(CURLM *multi)
{
    enum { SLEEP_MS = 1 };
    int n_ready = 0;

    if (lib.multi_poll)
        return lib.multi_poll(multi, NULL, 0, HTTP_CANCEL_MS, NULL);

    const CURLMcode error = lib.multi_wait(multi, NULL, 0, HTTP_CANCEL_MS, &n_ready);
    if (n_ready == 0)
        uv_sleep(SLEEP_MS);
    return error;
}

/* Runs the transfer until it ends or is canceled. curl_easy_perform() would notice a cancellation only once a
 * second. The session keeps the connections only after a success. */
static CURLcode perform(struct io *io, struct transfer *t)
{
    CURLM *multi = take_multi(io, t->call->session);
    CURLMcode error = lib.multi_add_handle(multi, t->easy);
    int running, left;

    while (!error && lib.multi_perform(multi, &running) == CURLM_OK && running &&
           !http_is_canceled(t->call)) {
        consume_body(t);
        error = await_progress(multi);
    }
    const CURLMsg *done = lib.multi_info_read(multi, &left);
    const CURLcode result = done ? done->data.result : CURLE_ABORTED_BY_CALLBACK;

    (void)lib.multi_remove_handle(multi, t->easy);
    return_multi(io, result == CURLE_OK ? t->call->session : NULL, multi);
    return t->is_beyond_range ? CURLE_OK : result;
}

bool http_call(struct io *io, struct http_call *call, struct bytes *body)
{
    ASSERT(body->len == 0 && (!loop_current() || loop_current()->kind == LOOP_DISK));
    call->why[0] = 0;
    if (!http_check_url(call->url, call->why))
        return false;
    if (call->token && strpbrk(call->token, "\r\n"))
        return fail(call->why, "the token has a line break");
    for (int i = 0; i < call->n_headers; i++)
        if (strpbrk(call->headers[i], "\r\n"))
            return fail(call->why, "a header of the request has a line break");
    struct transfer t = {.call = call, .body = body, .easy = lib.easy_init()};

    set_options(&t);
    if (t.result == CURLE_OK)
        t.result = perform(io, &t);
    call->status = status_of(&t);
    lib.easy_cleanup(t.easy);
    lib.slist_free_all(t.headers);
    if (t.result == CURLE_WRITE_ERROR)
        return fail(call->why, "the response is too large");
    if (t.result != CURLE_OK && !call->why[0])
        return fail(call->why, lib.easy_strerror(t.result));
    return t.result == CURLE_OK;
}
