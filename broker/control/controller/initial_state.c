#include "broker/control/controller/initial_state.h"
#include "base/reason.h"
#include "metadata/topic_name.h"
#include "quorum/initial_features.h"

static bool is_damage(enum err err)
{
    return err == E_MALFORMED || err == E_CORRUPT_MESSAGE || err == E_TRUNCATED ||
           err == E_UNSUPPORTED_VERSION || err == E_NOMEM;
}

enum err initial_state_read(struct io *io, const char *dir, struct arena *a, struct initial_state *out,
                            char *why, size_t why_size)
{
    const char *file =
        METADATA_TOPIC "-0/00000000000000000000-0000000000.checkpoint, which `weir format` wrote to name the "
                       "initial voters,";
    enum err err;

    out->features = initial_features_of(METADATA_VERSION);
    /* This file comes first, because bootstrap_read() may read it too, and an error must name it. */
    err = formatted_read(io, dir, &out->voters);
    if (!err) {
        file = "weir-bootstrap.checkpoint or bootstrap.checkpoint";
        err = bootstrap_read(io, dir, a, &out->features, &out->users);
    }
    if (err)
        return error_because(err, why, why_size, "%s: %s %s", dir, file,
                             is_damage(err) ? "is damaged" : "can't be read");
    return E_OK;
}
