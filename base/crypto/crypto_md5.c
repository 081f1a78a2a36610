/* MD5 by OpenSSL. */
#include "base/crypto/crypto_md5.h"
#include <openssl/evp.h>

bool md5_make(struct slice in, uint8_t to[MD5_LEN])
{
    return EVP_Digest(in.p, in.len, to, NULL, EVP_md5(), NULL) == 1;
}
