/* What both kinds of bucket have in common: names, cancellation, counts, and the check. */
#include "base/check.h"
#include "base/compression/codec.h"
#include "base/reason.h"
#include "base/text/text.h"
#include "bucket/store/internal.h"
#include <inttypes.h>
#include <stdio.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./"
enum {
    WAIT_STEP_MS = 50,  /* how often a wait checks whether it is canceled */
    COPY_MAX = 1 << 30, /* the largest object that a copy passes through this process */
};

enum err bucket_fail(struct bucket_call *c, enum err err, const char *format, ...)
{
    FORMAT_ARGUMENTS(c->why, format);
    reason_make_printable(c->why); /* The reason may quote a server. */
    return err;
}

static bool is_canceled(const struct bucket_call *c)
{
    if (c->bucket->canceled)
        return true;
    return c->canceled && *c->canceled;
}

enum err bucket_wait(struct bucket_call *c, int64_t ms)
{
    for (; !is_canceled(c); ms -= WAIT_STEP_MS) {
        if (ms <= 0)
            return E_OK;
        io_sleep(c->bucket->io, min(ms, WAIT_STEP_MS) * NS_PER_MS);
    }
    return bucket_fail(c, E_CANCELED, "the work with the bucket was stopped");
}

/* These rules keep a name from leaving its folder, as "../x" would in a directory, and from needing URL
 * encoding. */
bool bucket_name_is_valid(const char *name)
{
    const size_t len = strspn(name, NAME_CHARACTERS);
    const bool has_other_characters = name[len] != 0;

    if (len == 0 || len >= BUCKET_NAME_MAX || has_other_characters)
        return false;
    const bool has_empty_part = name[0] == '/' || name[len - 1] == '/' || strstr(name, "//");
    const bool has_hidden_part = name[0] == '.' || strstr(name, "/.");
    return !has_empty_part && !has_hidden_part;
}

/* ---- opening ---- */

/* Chooses the kind of bucket by the scheme of bucket.url, and lets that kind open the folder. No error
 * message repeats a URL that is refused, because the URL may contain a password. */
static enum err open_folder(struct bucket_call *c, const struct config *settings, const char *folder)
{
    struct bucket *b = c->bucket;
    const char *setting = config_str(settings, C_bucket_url) ?: "";
    struct slice url = SLICE(setting);

    while (url.len > 0 && url.p[url.len - 1] == '/')
        url.len--;
    b->kind = slice_starts_with(url, BUCKET_S3.scheme) ? &BUCKET_S3 : &BUCKET_DIRECTORY;
    if (!slice_starts_with(url, b->kind->scheme))
        return bucket_fail(c, E_INVALID_CONFIG, "bucket.url must be s3://BUCKET/PREFIX or file:///PATH");
    if (*folder && !bucket_name_is_valid(folder))
        return bucket_fail(c, E_INVALID_CONFIG, "the cluster id %s can't name a folder of a bucket", folder);

    const char *base = arena_str(&b->arena, url);
    b->url = base;
    b->folder = "";
    if (*folder) {
        b->url = arena_printf(&b->arena, "%s/%s", base, folder);
        b->folder = arena_printf(&b->arena, "%s/", folder);
    }
    return b->kind->open(c, settings, base + strlen(b->kind->scheme));
}

struct bucket *bucket_open(struct io *io, const struct config *settings, const char *folder,
                           char why[BUCKET_WHY_MAX])
{
    struct bucket *b = heap_alloc(io_heap(io), sizeof(*b));
    struct bucket_call c = {.bucket = b, .heap = io_heap(io)};

    b->io = io;
    arena_init(&b->arena, io_heap(io), SIZE_MAX);
    if (open_folder(&c, settings, folder) == E_OK)
        return b;
    memcpy(why, c.why, BUCKET_WHY_MAX);
    bucket_close(b);
    return NULL;
}

void bucket_set_patience(struct bucket *b, struct bucket_patience patience)
{
    b->patience = patience;
}

void bucket_cancel(struct bucket *b)
{
    b->canceled = true;
}

void bucket_close(struct bucket *b)
{
    if (!b)
        return;
    if (b->kind->close)
        b->kind->close(b);
    arena_drop(&b->arena);
    heap_free(io_heap(b->io), b);
}

struct io *bucket_io(const struct bucket *b)
{
    return b->io;
}

const char *bucket_url(const struct bucket *b)
{
    return b->url;
}

/* ---- calls ---- */

/* Returns an error if the name is invalid, or if the call is canceled. */
static enum err begin_call(struct bucket_call *c, const char *name)
{
    if (!bucket_name_is_valid(name))
        return bucket_fail(c, E_IO, "the name is invalid");
    return bucket_wait(c, 0);
}

static enum err begin_change(struct bucket_call *c, const char *name)
{
    ASSERT(!c->only_reads);
    return begin_call(c, name);
}

/* Ends every call. Adds the verb and the object's URL to the explanation of an error, and records for
 * bucket_count() whether the bucket works. Returns the error as bucket.h defines it. */
static enum err end_call(struct bucket_call *c, enum bucket_direction direction, const char *verb,
                         const char *name, enum err err)
{
    struct bucket *b = c->bucket;
    struct bucket_failure *failure = &b->failing[direction];
    const int64_t now_ms = io_wall_ms(b->io);

    c->is_full = err == E_FULL;
    if (err == E_CANCELED)
        return err;
    if (err)
        err = bucket_fail(c, err, "can't %s %s/%s: %s", verb, b->url, name, c->why);
    if (err == E_FULL) /* The advice comes first, because a long message loses its end. */
        err = bucket_fail(c, E_IO, "the bucket is full: " WAY_OUT_OF_FULL_BUCKET " (%s)", c->why);

    /* A bucket that reports a missing or an archived object still works. */
    const bool has_bucket_failed = err && err != E_NOENT && err != E_CORRUPT_MESSAGE;
    io_lock(b->io);
    if (has_bucket_failed) {
        b->failures++;
        failure->since_ms = failure->since_ms ?: now_ms;
        failure->last_ms = now_ms;
        memcpy(failure->why, c->why, BUCKET_WHY_MAX);
    } else {
        *failure = (struct bucket_failure){0};
    }
    io_unlock(b->io);
    return err;
}

enum err bucket_put(struct bucket_call *c, const char *name, struct slice content)
{
    enum err err = begin_change(c, name);

    if (!err)
        err = c->bucket->kind->put(c, name, content);
    if (!err)
        c->bucket->bytes_written += content.len;
    return end_call(c, BUCKET_WRITING, "write", name, err);
}

enum err bucket_get(struct bucket_call *c, const char *name, int64_t at, size_t len, struct bytes *to)
{
    enum err err;

    if (at < 0)
        err = bucket_fail(c, E_IO, "the position is invalid");
    else
        err = begin_call(c, name);
    to->len = 0;
    if (!err) {
        len = min(len, (size_t)(INT64_MAX - at)); /* so that the end of the range can't overflow */
        /* HTTP has no empty range. So a read of 0 bytes asks for one byte, which is dropped below. */
        err = c->bucket->kind->get(c, name, at, len ?: 1, to);
    }
    if (err || len == 0)
        to->len = 0;
    c->bucket->bytes_read += to->len;
    return end_call(c, BUCKET_READING, "read", name, err);
}

enum err bucket_remove(struct bucket_call *c, const char *name)
{
    enum err err = begin_change(c, name);

    if (!err)
        err = c->bucket->kind->remove(c, name);
    return end_call(c, BUCKET_WRITING, "remove", name, err == E_NOENT ? E_OK : err);
}

/* Copies an object by downloading and uploading it. The object is downloaded twice and compared, because
 * bytes that were damaged on the way would stay in the copy for good. */
static enum err copy_through_memory(struct bucket_call *c, struct bucket *from, const char *name)
{
    struct bucket_call source = {.bucket = from, .heap = c->heap, .canceled = c->canceled};
    struct bytes content = {.heap = c->heap};
    enum err err = bucket_get(&source, name, 0, COPY_MAX + 1, &content);
    const uint32_t first_crc = crc32c(0, content.p, content.len);

    if (!err)
        err = bucket_get(&source, name, 0, COPY_MAX + 1, &content);
    if (err)
        err = bucket_fail(c, err, "%s", source.why);
    else if (crc32c(0, content.p, content.len) != first_crc)
        err = bucket_fail(c, E_IO, "%s/%s differs from one read to the next", from->url, name);
    else if (content.len > COPY_MAX)
        err = bucket_fail(c, E_IO, "%s/%s is larger than any object that weir writes", from->url, name);
    else
        err = bucket_put(c, name, bytes_slice(&content));
    bytes_drop(&content);
    return err;
}

enum err bucket_copy(struct bucket_call *c, struct bucket *from, const char *name)
{
    const struct bucket_kind *kind = c->bucket->kind;
    const enum err err = begin_change(c, name);

    if (err)
        return end_call(c, BUCKET_WRITING, "copy to", name, err);
    if (kind->copy && from->kind == kind) {
        const enum err copy_err = kind->copy(c, from, name);

        if (copy_err != E_ACCESS) /* E_ACCESS says that the server can't make this copy. */
            return end_call(c, BUCKET_WRITING, "copy to", name, copy_err);
    }
    return copy_through_memory(c, from, name);
}

enum err bucket_list(struct bucket_call *c, const char *prefix, bucket_list_fn visit, void *arg)
{
    enum err err = bucket_wait(c, 0);

    if (!err)
        err = c->bucket->kind->list(c, prefix, visit, arg);
    return end_call(c, BUCKET_READING, "list", prefix ?: "", err);
}

enum err bucket_list_folders(struct bucket_call *c, bucket_list_fn visit, void *arg)
{
    return bucket_list(c, NULL, visit, arg);
}

void bucket_count(struct bucket *b, struct bucket_counts *out)
{
    *out = (struct bucket_counts){.puts = b->puts,
                                  .gets = b->gets,
                                  .lists = b->lists,
                                  .removals = b->removals,
                                  .failures = b->failures,
                                  .bytes_written = b->bytes_written,
                                  .bytes_read = b->bytes_read};
    io_lock(b->io);
    const struct bucket_failure *write = &b->failing[BUCKET_WRITING];
    const struct bucket_failure *read = &b->failing[BUCKET_READING];
    const struct bucket_failure *newest = write->last_ms >= read->last_ms ? write : read;
    out->failing_since_ms = newest->since_ms;
    out->last_failure_ms = newest->last_ms;
    memcpy(out->why, newest->why, BUCKET_WHY_MAX);
    io_unlock(b->io);
}

/* ---- the check ---- */

static bool note_listed(void *is_listed, const char *name, int64_t size)
{
    *(bool *)is_listed = true;
    return false;
}

/* Checks that the test object, whose content is its own name, can be read and listed. The read leaves out the
 * first and the last byte, so that a server that ignores ranges fails the check. */
static enum err read_and_list(struct bucket_call *c, const char *name)
{
    const struct slice middle = slice_of(name + 1, strlen(name) - 2);
    struct bytes content = {.heap = c->heap};
    bool is_listed = false;
    enum err err = bucket_get(c, name, 1, middle.len, &content);

    if (!err && !slice_eq(bytes_slice(&content), middle))
        err = bucket_fail(c, E_IO, "%s returns other bytes than were written", c->bucket->url);
    if (!err)
        err = bucket_list(c, name, note_listed, &is_listed);
    if (!err && !is_listed)
        err = bucket_fail(c, E_IO, "%s doesn't list an object that was just written", c->bucket->url);
    bytes_drop(&content);
    return err;
}

enum err bucket_check(struct bucket_call *c)
{
    struct bucket_call cleanup =
        *c; /* a failed removal must not overwrite the explanation of an earlier error */
    char name[BUCKET_NAME_MAX];
    uint64_t random;

    io_random(c->bucket->io, &random, sizeof(random));
    snprintf(name, sizeof(name), "check-%016" PRIx64, random);
    enum err err = bucket_put(c, name, SLICE(name));
    if (err)
        return err;
    err = read_and_list(c, name);
    const enum err removal = bucket_remove(err ? &cleanup : c, name);
    return err ?: removal;
}
