/* A hold is an object with one document (format/encoding.h), whose only field is the reason's text. A damaged
 * hold still stops the sweeper, and the explanation of the damage is then its reason. */
#include "bucket/sweep/hold.h"
#include "bucket/format/encoding.h"
#include <stdio.h>

#define HOLD_NAME "sweep/hold"

enum err sweep_hold(struct bucket_call *c, const char *reason)
{
    struct bytes b = {.heap = c->heap};

    encode_slice(&b, SLICE(reason));
    const enum err err = sealed_write(c, HOLD_NAME, 0, bytes_slice(&b));
    bytes_drop(&b);
    return err;
}

static void decode_hold(struct decoder *d, void *out)
{
    struct slice *text = out;

    *text = decode_slice(d);
    decode_require(d, text->len > 0 && text->p[0] != '\0'); /* an empty reason would read as "no hold" */
}

enum err sweep_read_hold(struct bucket_call *c, char reason[BUCKET_WHY_MAX])
{
    struct slice text;
    struct arena a;

    arena_init(&a, c->heap, SIZE_MAX);
    const enum err err = sealed_read(c, HOLD_NAME, &a, decode_hold, &text);
    if (err)
        text = SLICE(err == E_CORRUPT_MESSAGE ? c->why : "");
    (void)snprintf(reason, BUCKET_WHY_MAX, "%.*s", STR(text));
    arena_drop(&a);
    return object_is_lost(err) ? E_OK : err;
}

enum err sweep_remove_hold(struct bucket_call *c)
{
    return bucket_remove(c, HOLD_NAME);
}
