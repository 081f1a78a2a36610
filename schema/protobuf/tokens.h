/* The lexer for .proto files, and the conversion of their literals.
 *
 * Memory: results are allocated from the work's arena.
 * Errors: only the first error is reported. After an error the lexer behaves as if the text had ended, so a
 *         caller can continue, and check `failed` once at the end. No function returns NULL for a text. */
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
/* The condition for a loop over a block's contents. Returns true while more content follows. Returns false
 * once it has consumed the token `closer`, or the lexer has failed. */
bool pb_until(struct pb_lexer *l, const char *closer);
char *pb_take_word(struct pb_lexer *l);
char *pb_take_name(struct pb_lexer *l); /* Consumes a dotted name, such as a.b.c. */
/* Consumes the name of an extension or a type URL inside brackets, and the closing ]. */
char *pb_take_key(struct pb_lexer *l);
char *pb_take_literal(struct pb_lexer *l); /* Consumes a word or a number, with its sign. */
/* Consumes a string literal. Adjacent string literals are joined. */
struct slice pb_take_string(struct pb_lexer *l);
/* Consumes an option, and appends it to `out` as `name = value` and a newline. A value that is a message is
 * always written like `{ a: 1, a: 2 }`, whichever of the many notations the input uses. */
void pb_take_option(struct pb_lexer *l, ProtobufCBinaryData *out);

/* Returns `array`, or a larger copy, with room for `more` elements after the existing `n`. The capacity is
 * always the next power of two, so the caller needn't store it. */
void *pb_grow(struct schema_work *w, void *array, size_t n, size_t more, size_t size);
bool pb_is_word(struct slice text);
/* Decodes the escapes of a string literal. Returns a null slice if an escape is invalid. */
struct slice pb_unescape(struct schema_work *w, struct slice text);
/* Escapes `text` for a string literal. Non-ASCII bytes are escaped too, unless `type` is PB_STRING and the
 * text is valid UTF-8. */
const char *pb_escape(struct schema_work *w, struct slice text, enum pb_type type);

/* The following functions hold a number of any type in a uint64_t: a sign-extended integer, or the bits of a
 * float or a double. pb_integer_read() parses an integer. If `base` is 0, the prefix selects the base, as in
 * C. */
bool pb_integer_read(const char *text, int base, enum pb_type type, uint64_t *out);
uint64_t pb_real_bits(double value, enum pb_type type);
double pb_real(uint64_t bits, enum pb_type type);
bool pb_literal_read(struct schema_work *w, const struct pb_node *field, const char *text, uint64_t *out);
/* Formats a field's numeric value as protoc writes it. */
const char *pb_literal_text(struct schema_work *w, const struct pb_node *field, uint64_t number);
/* Converts a literal from a descriptor to the form for a .proto text. For example, a descriptor has 1e+10,
 * which Java's parser refuses in a text, so this returns 1e10. */
const char *pb_literal_in_text(struct schema_work *w, const char *literal);
