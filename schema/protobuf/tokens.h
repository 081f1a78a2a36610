/* The tokens and literals of a .proto file.
 * Memory: results lie in the work's arena.
 * Errors: only the first is reported. After it the text seems to end, so callers go on and check `failed` once. No text is ever NULL. */
#pragma once
#include "schema/protobuf/model.h"

enum pb_token { TOKEN_END, TOKEN_WORD, TOKEN_NUMBER, TOKEN_STRING, TOKEN_SYMBOL };

struct pb_lexer {
    struct schema_work *work;
    struct slice token, rest;
    enum pb_token kind;
    int line;
    bool failed;
};

struct pb_lexer pb_lexer_begin(struct schema_work *w, struct slice text);
void pb_refuse(struct pb_lexer *l, const char *why);
void pb_expected(struct pb_lexer *l, const char *what);
bool pb_at(const struct pb_lexer *l, const char *token);
bool pb_accept(struct pb_lexer *l, const char *token);
void pb_expect(struct pb_lexer *l, const char *token);
/* For loops: false once it has taken `closer`, or has failed. */
bool pb_until(struct pb_lexer *l, const char *closer);
char *pb_take_word(struct pb_lexer *l);
char *pb_take_name(struct pb_lexer *l);          /* words with dots */
char *pb_take_key(struct pb_lexer *l);           /* the name of an extension or a URL, and the ] after it */
char *pb_take_literal(struct pb_lexer *l);       /* a word or a number, with its sign */
struct slice pb_take_string(struct pb_lexer *l); /* joins neighbours */
/* Appends `name = value` and a newline. A message becomes `{ a: 1, a: 2 }`, whichever of the many notations it has. */
void pb_take_option(struct pb_lexer *l, ProtobufCBinaryData *out);

/* Returns an array with room for `more` elements after its `n`. The capacity is the next power of two, so it needn't be stored. */
void *pb_grow(struct schema_work *w, void *array, size_t n, size_t more, size_t size);
bool pb_is_word(struct slice text);
struct slice pb_unescape(struct schema_work *w, struct slice text); /* null: an escape is invalid */
/* Only PB_STRING keeps UTF-8. */
const char *pb_escape(struct schema_work *w, struct slice text, enum pb_type type);

/* A number is held in 64 bits: an integer with its sign extended, or the bits of a float or a double. */
bool pb_integer_read(const char *text, int base, enum pb_type type, uint64_t *out); /* base 0: as in C */
uint64_t pb_real_bits(double value, enum pb_type type);
double pb_real(uint64_t bits, enum pb_type type);
bool pb_literal_read(struct schema_work *w, const struct pb_node *field, const char *text, uint64_t *out);
/* As protoc writes it. */
const char *pb_literal_text(struct schema_work *w, const struct pb_node *field, uint64_t number);
/* A descriptor has 1e+10, which Java's parser refuses in a text. This returns 1e10. */
const char *pb_literal_in_text(struct schema_work *w, const char *literal);
