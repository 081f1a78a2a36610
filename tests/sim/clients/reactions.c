#include "reactions.h"
#include "tests/sim/scenario.h"

static const struct {
    unsigned places;
    enum err err;
    enum reaction java, librdkafka;
} rows[] = {
#define REACTION(places, err, java, librdkafka) {places, E_##err, REACT_##java, REACT_##librdkafka},
#include "reactions.def"
#undef REACTION
};

enum client_library library_of_seed(const struct sim *s)
{
    return sim_seed(s) % 2 ? LIBRARY_JAVA : LIBRARY_LIBRDKAFKA;
}

enum reaction reaction_look_up(enum client_library library, enum error_place place, int16_t code)
{
    if (!code)
        return REACT_NONE;
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++)
        if (rows[i].places & place && err_wire(rows[i].err) == code)
            return library == LIBRARY_JAVA || rows[i].librdkafka == REACT_AS_JAVA ? rows[i].java
                                                                                  : rows[i].librdkafka;
    return REACT_FATAL;
}

enum reaction react_as(enum client_library library, enum error_place place, int16_t code)
{
    const enum reaction reaction = reaction_look_up(library, place, code);

    SIM_CHECK(reaction != REACT_FATAL, "%s is fatal to %s, in the request 1 << %d of reactions.h",
              err_wire_name(code), library == LIBRARY_JAVA ? "Java's client" : "librdkafka",
              __builtin_ctz(place));
    return reaction;
}

enum reaction react(const struct sim *s, enum error_place place, int16_t code)
{
    return react_as(library_of_seed(s), place, code);
}
