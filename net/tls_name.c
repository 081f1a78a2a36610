/* Writes the subject of a certificate as Java's X500Principal.getName() does (RFC 2253), because ACLs and
 * ssl.principal.mapping.rules are written for that form. The last part comes first. */
#include "net/tls_internal.h"

static const char *attribute_keyword(int nid)
{
    switch (nid) {
    case NID_commonName:
        return "CN";
    case NID_countryName:
        return "C";
    case NID_localityName:
        return "L";
    case NID_stateOrProvinceName:
        return "ST";
    case NID_organizationName:
        return "O";
    case NID_organizationalUnitName:
        return "OU";
    case NID_streetAddress:
        return "STREET";
    case NID_domainComponent:
        return "DC";
    case NID_userId:
        return "UID";
    default:
        return NULL;
    }
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\r';
}

/* Writes a value with a backslash before each special character, and before the blanks at its ends. Java also
 * escapes = and # within a value, which RFC 2253 doesn't require. Rules that look for CN= rely on that. */
static void value_print(struct slice v, struct bytes *to)
{
    size_t first = 0, end = v.len; /* without the blanks at both ends */

    while (first < end && is_blank(v.p[first]))
        first++;
    while (end > first && is_blank(v.p[end - 1]))
        end--;
    for (size_t i = 0; i < v.len; i++) {
        uint8_t c = v.p[i];

        if (c == 0) {
            bytes_add(to, "\\00", 3);
            continue;
        }
        if (i < first || i >= end || strchr(",=+<>#;\"\\", c))
            bytes_add(to, "\\", 1);
        bytes_add(to, &c, 1);
    }
}

/* Returns true for the kinds of value that Java writes as text. */
static bool is_text(const ASN1_STRING *value)
{
    return ASN1_tag2bit(ASN1_STRING_type(value)) &
           (B_ASN1_UTF8STRING | B_ASN1_PRINTABLESTRING | B_ASN1_T61STRING | B_ASN1_IA5STRING |
            B_ASN1_GENERALSTRING | B_ASN1_BMPSTRING);
}

/* An attribute type without a keyword is written as its OID. */
static void print_oid(const ASN1_OBJECT *type, struct bytes *to)
{
    int len = OBJ_obj2txt(NULL, 0, type, 1);

    if (len <= 0)
        return;
    (void)OBJ_obj2txt((char *)bytes_more(to, (size_t)len + 1), len + 1, type, 1);
    to->len--; /* its NUL */
}

/* Writes a value as # followed by its DER encoding in hexadecimal. */
static void der_print(ASN1_STRING *value, struct bytes *to)
{
    unsigned char *der = NULL;
    ASN1_TYPE any = {.type = ASN1_STRING_type(value), .value.asn1_string = value};
    int len = i2d_ASN1_TYPE(&any, &der);

    bytes_add(to, "#", 1);
    for (int i = 0; i < len; i++)
        bytes_printf(to, "%02x", der[i]);
    OPENSSL_free(der);
}

static void entry_print(X509_NAME_ENTRY *e, struct bytes *to)
{
    ASN1_OBJECT *type = X509_NAME_ENTRY_get_object(e);
    ASN1_STRING *value = X509_NAME_ENTRY_get_data(e);
    const char *word = attribute_keyword(OBJ_obj2nid(type));
    unsigned char *text = NULL;
    int len = word && is_text(value) ? ASN1_STRING_to_UTF8(&text, value) : -1;

    if (word)
        bytes_printf(to, "%s", word);
    else
        print_oid(type, to);
    bytes_add(to, "=", 1);
    if (len < 0)
        der_print(value, to);
    else
        value_print(slice_of(text, (size_t)len), to);
    OPENSSL_free(text);
}

/* Returns the number of the name's component to which this attribute belongs. */
static int rdn_index(const X509_NAME *name, int entry)
{
    return X509_NAME_ENTRY_set(X509_NAME_get_entry(name, entry));
}

/* Writes the components of the name in reverse order. The attributes within one component keep their
 * order. */
void tls_name_print(X509_NAME *name, struct bytes *to)
{
    int end = X509_NAME_entry_count(name);

    while (end > 0) {
        int first = end - 1; /* The component has the attributes from `first` up to `end`. */

        while (first > 0 && rdn_index(name, first - 1) == rdn_index(name, first))
            first--;
        for (int i = first; i < end; i++) {
            entry_print(X509_NAME_get_entry(name, i), to);
            if (i < end - 1)
                bytes_add(to, "+", 1);
        }
        if (first > 0)
            bytes_add(to, ",", 1);
        end = first;
    }
}
