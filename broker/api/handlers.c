/* The table of all served requests, generated from handlers.def. */
#include "broker/api/handlers.h"
#include "broker/node/node.h"
#include "proto/all_messages.h"

#define HANDLER(name, where, what, function)                                                                 \
    {.key = API_##name,                                                                                      \
     .on = (where),                                                                                          \
     .traits = (what),                                                                                       \
     .in = &name##Request_type,                                                                              \
     .out = &name##Response_type,                                                                            \
     .run = (function)},
static const struct handler handlers[] = {
#define X HANDLER
#include "broker/api/handlers.def"
#undef X
};
enum { HANDLERS = sizeof(handlers) / sizeof(handlers[0]) };

/* by_key has each API's row number plus one, or 0 if the API isn't served. Kafka's keys come first, then
 * weir's own. */
enum { KAFKA_KEYS = 128, OUR_KEYS = 32 };
#define SLOT(key) ((int)(key) < OWN_API_FIRST ? (int)(key) : KAFKA_KEYS + (int)(key)-OWN_API_FIRST)
static const uint8_t by_key[KAFKA_KEYS + OUR_KEYS] = {
#define X(name, on, traits, function) [SLOT(API_##name)] = 1 + HANDLER_##name,
#include "broker/api/handlers.def"
#undef X
};

const struct handler *handler_find(int16_t key)
{
    const bool is_kafkas = key >= 0 && key < KAFKA_KEYS;
    const bool is_own = key >= OWN_API_FIRST && key < OWN_API_FIRST + OUR_KEYS;

    if (!is_kafkas && !is_own)
        return NULL;
    const int row = by_key[SLOT(key)];

    return row ? &handlers[row - 1] : NULL;
}

const struct handler *handler_find_broker(int16_t key)
{
    const struct handler *h = handler_find(key);

    return h && (h->on & ON_BROKER) ? h : NULL;
}

const struct handler *handler_find_controller(int16_t key)
{
    const struct handler *h = handler_find(key);

    return h && (h->on & ON_CONTROLLER) ? h : NULL;
}

const struct handler *handler_next(const struct handler *h)
{
    if (!h)
        return &handlers[0];
    return h + 1 < handlers + HANDLERS ? h + 1 : NULL;
}

#define X(name, on, traits, function) +(((traits)&FORWARDED) != 0)
static_assert(0
#include "broker/api/handlers.def"
                  <= FORWARDED_APIS_MAX,
              "FORWARDED_APIS_MAX is too small");
#undef X
