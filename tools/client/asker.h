/* The requests of a session (session.h) as function pointers, so that unit tests can replace the cluster. `weir metadata`,
 * `weir roll` and `weir lab` use them.
 * Loop: the main thread. Memory: from t->arena. */
#pragma once
#include "tools/cli/tool.h"

struct asker {
    /* Sends a request and waits for the response, which is allocated from `a`. node -1: any of the bootstrap servers.
     * Errors: those of broker/peer/client.h. */
    enum err (*ask)(struct asker *q, int32_t node, int16_t api_key, const void *in, struct arena *a,
                    const void **out);
    void (*place)(struct asker *q, int32_t node, struct slice host, uint16_t port); /* sets its address */
    void (*pause)(struct asker *q, int ms);
};

/* Connects to t->options.bootstrap. NULL if that isn't a list of host:port. Call it once for each run of a command. */
struct asker *asker_open(struct tool *t);
