/* A folder of objects, on a server that speaks S3 or in a directory. Nothing here relies on conditional writes, or on the order of a list.
 *
 * Loop:   DISK loops and tools, because calls wait. Any number of threads may use one bucket at once.
 * Names:  relative to the folder; letters, digits and "-_./" only, and no part begins with a dot. Lists leave out other names.
 * Always: 1. an object appears whole or not at all, and is durable when its call has succeeded
 *         2. a call that has failed may have taken effect, or may take effect later
 *         3. whatever is read may be damaged or hostile; bucket/format checks it
 * Errors: E_NOENT (the bucket is there, and lacks the object), E_CORRUPT_MESSAGE (the object is archived, so it can't be read), E_ACCESS,
 *         E_CANCELED, or E_IO. A server is asked a few times first. The first two errors don't count as failures of the bucket. */
#pragma once
#include "base/io.h"
#include "config/config.h"

enum {
    BUCKET_WHY_MAX = 512,
    BUCKET_NAME_MAX = 200,
    BUCKET_ARCHIVED = -1, /* in a list, the size of an object that can't be read */
};

struct bucket;

/* What one job passes to all its calls. */
struct bucket_call {
    struct bucket *bucket;
    struct heap *heap;
    const atomic_bool *canceled; /* may be NULL */
    char why[BUCKET_WHY_MAX];    /* after an error: a sentence for the operator, without secrets */
    bool is_full;                /* after an error: the bucket has no room */
    bool never_repeats;          /* so after a success, no copy of the request is still on its way */
    bool only_reads;             /* a put, a copy or a removal with this call is a bug */
    /* For jobs.h. Runs work(state, 0) on this thread, and the others up to n - 1 meanwhile on any. NULL: there are no threads. */
    void (*run_at_once)(struct heap *heap, void (*work)(void *state, int i), void *state, int n);
};
/* Sets c->why, and returns `err`. */
enum err bucket_fail(struct bucket_call *c, enum err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Sleeps. E_CANCELED: the call or the bucket is canceled. With 0 ms it only checks that. */
enum err bucket_wait(struct bucket_call *c, int64_t ms);

/* Opens the folder of one cluster below bucket.url; "" is bucket.url itself. It sends no request. NULL: `why` says what is wrong. */
struct bucket *bucket_open(struct io *io, const struct config *settings, const char *folder,
                           char why[BUCKET_WHY_MAX]);
/* For a command, which has no later attempt. Each request outlasts an overloaded or absent server for `ms`. That doesn't hold for a server
 * that has never responded as S3 does, so a wrong endpoint fails at once. announce() gets a sentence now and then, on any thread. */
struct bucket_patience {
    int64_t ms;
    void (*announce)(void *arg, const char *text);
    void *arg;
};
void bucket_set_patience(struct bucket *b, struct bucket_patience patience); /* before the first call */
/* Any loop. Calls end soon with E_CANCELED, and later ones at once. But nothing interrupts a file system that hangs. */
void bucket_cancel(struct bucket *b);
void bucket_close(struct bucket *b); /* NULL is fine */
struct io *bucket_io(const struct bucket *b);
const char *bucket_url(const struct bucket *b); /* with the folder */
/* True if both are on servers, and their endpoints differ. */
bool bucket_servers_differ(const struct bucket *a, const struct bucket *b);

enum err bucket_put(struct bucket_call *c, const char *name, struct slice content);
/* Replaces the content of `to`. It gets fewer than `len` bytes only at the object's end. */
enum err bucket_get(struct bucket_call *c, const char *name, int64_t at, size_t len, struct bytes *to);
enum err bucket_remove(struct bucket_call *c, const char *name); /* a missing object is no error */
/* Copies an object into c->bucket, by the server itself where that is possible. */
enum err bucket_copy(struct bucket_call *c, struct bucket *from, const char *name);

/* Returns false to stop. A name includes the prefix, and may come twice. It may use the bucket. */
typedef bool (*bucket_list_fn)(void *arg, const char *name, int64_t size);
enum err bucket_list(struct bucket_call *c, const char *prefix, bucket_list_fn each, void *arg);
/* One level. The names have no slash. */
enum err bucket_list_folders(struct bucket_call *c, bucket_list_fn each, void *arg);

/* Writes, reads, lists and removes an object. */
enum err bucket_check(struct bucket_call *c);

/* Any loop. */
struct bucket_counts {
    uint64_t puts, gets, lists, removals; /* requests */
    uint64_t failures;                    /* calls, after their retries */
    uint64_t bytes_written, bytes_read;
    int64_t failing_since_ms; /* wall clock; 0: the last write and the last read have succeeded */
    int64_t last_failure_ms;  /* if it is long ago, nothing has been tried since */
    char why[BUCKET_WHY_MAX];
};
void bucket_count(struct bucket *b, struct bucket_counts *out);
