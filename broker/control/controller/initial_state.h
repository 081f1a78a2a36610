/* What `weir format` has written for a new cluster. All of it is ignored as soon as the metadata log has records.
 * Loop: a DISK loop. */
#pragma once
#include "metadata/controller.h"
#include "quorum/formatted.h"

struct initial_state {
    struct initial_features features;
    struct initial_users users;
    struct formatted voters; /* the first voters, if no setting names them */
};

/* dir: metadata.log.dir. The users are allocated from the arena. After an error, `why` has the message for the operator. */
enum err initial_state_read(struct io *io, const char *dir, struct arena *a, struct initial_state *out,
                            char *why, size_t why_size);
