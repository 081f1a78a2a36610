/* Declares the function that handles each API, from the table in handlers.def, and finds the handler for an
 * API key. broker/request/request.h says what a handler may do. */
#pragma once
#include "broker/request/request.h"

#define X(name, on, traits, function) void function(struct request *r);
#include "broker/api/handlers.def"
#undef X

enum handler_row {
#define X(name, on, traits, function) HANDLER_##name,
#include "broker/api/handlers.def"
#undef X
};

/* Returns the API's handler on any listener, or NULL if the key is unknown. */
const struct handler *handler_find(int16_t key);
/* Returns the API's handler on the listeners for clients. */
const struct handler *handler_find_broker(int16_t key);
/* Returns the API's handler on the controller listener. */
const struct handler *handler_find_controller(int16_t key);
/* Iterates over all handlers: pass NULL to get the first. Returns NULL after the last. */
const struct handler *handler_next(const struct handler *h);

/* Handles a Fetch on the controller listener, which reads the metadata log. */
void fetch_metadata(struct request *r);
