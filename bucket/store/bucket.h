/* Puts, gets, lists and removes the objects in one folder of a bucket. The bucket is on a server that speaks
 * S3, or is a directory. Nothing here relies on conditional writes, or on the order of a listing.
 *
 * Loop:   calls block, so make them only in the thread pool, on a DISK loop, or in a tool. Any number of
 *         threads may use one bucket at once.
 * Names:  an object's name is relative to the folder. It has only letters, digits and "-_./", and no part of
 * it begins with a dot. Listings leave out all other names.
 * Errors: E_NOENT if the bucket exists but lacks the object; E_CORRUPT_MESSAGE if the object is in archive
 *         storage, and so can't be read; E_ACCESS; E_CANCELED; or E_IO. A request to a server is tried a few
 *         times before it fails. The first two errors don't count as failures of the bucket.
 * Always:
 * 1. An object appears whole or not at all, and is durable once its call has succeeded.
 * 2. A call that has failed may have taken effect, or may take effect later.
 * 3. Whatever is read may be damaged or hostile. The code in bucket/format checks it. */
#pragma once
#include "base/io.h"
#include "config/config.h"

enum {
    BUCKET_WHY_MAX = 512,
    BUCKET_NAME_MAX = 200,
    BUCKET_ARCHIVED = -1, /* a listing gives this size for an object in archive storage */
};

struct bucket;

/* The context that one job passes to all its calls to the bucket: the bucket, a way to cancel, and the
 * explanation of an error. */
struct bucket_call {
    struct bucket *bucket;
    struct heap *heap;
    const atomic_bool *canceled; /* the calls end with E_CANCELED once this is true; may be NULL */
    char why[BUCKET_WHY_MAX];    /* after an error: a sentence for the operator, without secrets */
    bool is_full;                /* set after an error if the cause is that the bucket has no room */
    /* Don't retry requests. After a success, no earlier copy of the request can then still be on its way to
     * the server. */
    bool never_repeats;
    bool only_reads; /* a put, a copy or a removal with this context is a bug */
    /* Runs bucket jobs (jobs.h) in parallel: work(state, 0) on the calling thread, and meanwhile work(state,
     * 1) to work(state, n - 1) on any threads. NULL if the caller has no threads to offer. */
    void (*run_at_once)(struct heap *heap, void (*work)(void *state, int i), void *state, int n);
};
/* Formats the explanation of an error into c->why, and returns `err`. */
enum err bucket_fail(struct bucket_call *c, enum err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Sleeps for `ms`. Returns E_CANCELED if the call or the whole bucket is canceled. With 0 ms, it only checks
 * for cancellation. */
enum err bucket_wait(struct bucket_call *c, int64_t ms);

/* Opens `folder`, the folder of one cluster below bucket.url. With "", it opens bucket.url itself. It sends
 * no request. On an error it returns NULL, and `why` says what is wrong. */
struct bucket *bucket_open(struct io *io, const struct config *settings, const char *folder,
                           char why[BUCKET_WHY_MAX]);
/* Makes requests wait out an outage of the S3 server. It is for a command-line tool, which unlike a broker
 * doesn't try again later. Each request is retried for `ms` while the server is overloaded or unreachable.
 * Requests to a server that has never given a valid S3 response aren't retried like that, so a wrong endpoint
 * fails at once. During the wait, announce() now and then gets a sentence for the operator, on any thread. */
struct bucket_patience {
    int64_t ms;
    void (*announce)(void *arg, const char *text);
    void *arg;
};
/* Sets for how long requests to this bucket are retried during an outage of the server. Call it before the
 * first request. */
void bucket_set_patience(struct bucket *b, struct bucket_patience patience);
/* Cancels all use of the bucket. Any thread may call it. Running calls soon end with E_CANCELED, and later
 * calls do so at once. But a call that hangs in a file system isn't interrupted. */
void bucket_cancel(struct bucket *b);
void bucket_close(struct bucket *b); /* `b` may be NULL */
struct io *bucket_io(const struct bucket *b);
const char *bucket_url(const struct bucket *b); /* includes the folder */
/* True if both buckets are on S3 servers, and their endpoints differ. */
bool bucket_servers_differ(const struct bucket *a, const struct bucket *b);

enum err bucket_put(struct bucket_call *c, const char *name, struct slice content);
/* Downloads `len` bytes of the object from the position `at` on. They replace the content of `to`. There are
 * fewer than `len` bytes only if the object ends earlier. */
enum err bucket_get(struct bucket_call *c, const char *name, int64_t at, size_t len, struct bytes *to);
enum err bucket_remove(struct bucket_call *c, const char *name); /* a missing object is no error */
/* Copies the object `name` from the bucket `from` into c->bucket. Where possible, the server makes the copy
 * itself, without a download. */
enum err bucket_copy(struct bucket_call *c, struct bucket *from, const char *name);

/* The callback of a listing, for one object. `name` includes the prefix that was asked for, and the same name
 * may come twice. The callback may itself use the bucket. It returns false to stop the listing. */
typedef bool (*bucket_list_fn)(void *arg, const char *name, int64_t size);
enum err bucket_list(struct bucket_call *c, const char *prefix, bucket_list_fn visit, void *arg);
/* Calls `visit` for the folders directly below the bucket's own folder. Their names have no slash. */
enum err bucket_list_folders(struct bucket_call *c, bucket_list_fn visit, void *arg);

/* Tests the bucket: it writes, reads, lists and removes a test object. */
enum err bucket_check(struct bucket_call *c);

/* The statistics of a bucket. Any thread may get them with bucket_count(). */
struct bucket_counts {
    uint64_t puts, gets, lists, removals; /* numbers of requests */
    uint64_t failures;                    /* calls that have failed, after all their retries */
    uint64_t bytes_written, bytes_read;
    /* The wall-clock time since which the bucket has been failing. 0 if the last write and the last read have
     * both succeeded. */
    int64_t failing_since_ms;
    /* The time of the last failed call. If that time is long ago and `failing_since_ms` is still set, no call
     * has been tried since. */
    int64_t last_failure_ms;
    char why[BUCKET_WHY_MAX];
};
void bucket_count(struct bucket *b, struct bucket_counts *out);
