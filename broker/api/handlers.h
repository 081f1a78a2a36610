/* The handler functions, declared from handlers.def. broker/request/request.h says what a handler may do. */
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

const struct handler *handler_find(int16_t key);             /* any row; NULL: unknown */
const struct handler *handler_find_broker(int16_t key);      /* on the listeners for clients */
const struct handler *handler_find_controller(int16_t key);  /* on the controller listener */
const struct handler *handler_next(const struct handler *h); /* NULL: the first; NULL after the last */

void fetch_metadata(struct request *r); /* Fetch on the controller listener */
