/* The sentence for each way in which a connection fails, with the next step. weir and weir-console both use it. */
#pragma once
#include "base/mem.h"
#include "net/client/connect_error.h"

/* to_controller: the command was given --bootstrap-controller. */
const char *connect_advice(struct arena *a, const struct connect_error *e, bool to_controller);
