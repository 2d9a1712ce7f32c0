/* A double of a GM/T 0018 device over OpenSSL 3, for tests only: its keys follow from the name of its directory.
 *
 *   gcc -shared -fPIC -o libdouble.so double.c -lcrypto      (-DSHORT_DECRYPT for the form without uiAlgID)
 *
 * It has key pairs at the indexes 1 to 64 and the PIN 11111111. Files in the directory $SDF_DOUBLE cause faults:
 *   out      the device is absent; a session that notices stays dead
 *   pull     becomes "out" in the middle of the next signature or decryption
 *   hang, crash, garble   happen in the middle of each one
 *   meet     a FIFO; each signature writes a byte to it, and waits for a lock on the directory
 *   other    another device is plugged in
 *   new-pin  the PIN has changed; each wrong attempt appends a byte to this file */
#include <fcntl.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

typedef unsigned char byte;
typedef struct { unsigned bits; byte x[64], y[64]; } ECCrefPublicKey;
typedef struct { byte r[64], s[64]; } ECCSignature;
typedef struct { byte x[64], y[64], M[32]; unsigned L; byte C[]; } ECCCipher;
typedef struct { char maker[40], model[16], serial[16]; unsigned rest[7]; } DEVICEINFO;

enum { OK, COMMFAIL = 0x01000003, OPENDEVICE = 0x01000005, PARDENY = 0x01000007, KEYNOTEXIST, ALGNOTSUPPORT, SKOPERR = 0x0100000C };
enum { SIGNING, ENCRYPTION, INDEXES = 64 };

typedef struct { int dead, right[INDEXES + 1]; } session;
static int dir = -1;

static int has(const char *name) { return faccessat(dir, name, F_OK, 0) == 0; }
static int gone(session *s) { return s->dead |= has("out"); }
static int exists(session *s, unsigned i) { return gone(s) ? COMMFAIL : i < 1 || i > INDEXES ? KEYNOTEXIST : OK; }
static int usable(session *s, unsigned i) { return exists(s, i) ?: s->right[i] ? OK : PARDENY; }

static void note(const char *name) {
	int fd = openat(dir, name, O_WRONLY | O_APPEND);
	if (fd >= 0 && (write(fd, "x", 1) != 1 || close(fd))) abort();
}

static int midway(session *s, byte *result) {
	renameat(dir, "pull", dir, "out");
	if (has("crash")) abort();
	while (has("hang")) pause();
	if (has("garble")) *result ^= 1;
	if (has("meet")) note("meet"), flock(dir, LOCK_SH), flock(dir, LOCK_UN);
	return gone(s) ? COMMFAIL : OK;
}

/* Returns a context for a key, and stores its point. */
static EVP_PKEY_CTX *key(unsigned i, int use, byte point[65]) {
	char name[4200];
	byte scalar[32];
	snprintf(name, sizeof name, "%u %d %d %s", i, use, has("other"), getenv("SDF_DOUBLE"));
	EVP_Digest(name, strlen(name), scalar, NULL, EVP_sm3(), NULL);
	BIGNUM *d = BN_bin2bn(scalar, 31, NULL);
	EC_GROUP *group = EC_GROUP_new_by_curve_name(NID_sm2);
	EC_POINT *p = EC_POINT_new(group);
	EC_POINT_mul(group, p, d, NULL, NULL, NULL);
	EC_POINT_point2oct(group, p, POINT_CONVERSION_UNCOMPRESSED, point, 65, NULL);
	OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
	OSSL_PARAM_BLD_push_utf8_string(b, OSSL_PKEY_PARAM_GROUP_NAME, "SM2", 0);
	OSSL_PARAM_BLD_push_BN(b, OSSL_PKEY_PARAM_PRIV_KEY, d);
	OSSL_PARAM_BLD_push_octet_string(b, OSSL_PKEY_PARAM_PUB_KEY, point, 65);
	OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(b);
	EVP_PKEY_CTX *maker = EVP_PKEY_CTX_new_from_name(NULL, "SM2", NULL);
	EVP_PKEY *k = NULL;
	if (EVP_PKEY_fromdata_init(maker) != 1 || EVP_PKEY_fromdata(maker, &k, EVP_PKEY_KEYPAIR, params) != 1) abort();
	EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_pkey(NULL, k, NULL);
	EVP_PKEY_free(k), EVP_PKEY_CTX_free(maker), OSSL_PARAM_free(params), OSSL_PARAM_BLD_free(b);
	EC_POINT_free(p), EC_GROUP_free(group), BN_free(d);
	return ctx;
}

int SDF_OpenDevice(void **device) {
	puts("vendors' libraries print"), fflush(stdout);
	*device = &dir;
	dir = open(getenv("SDF_DOUBLE") ?: "", O_DIRECTORY);
	return dir < 0 || has("out") ? OPENDEVICE : OK;
}
int SDF_CloseDevice(void *device) { return close(dir); }
int SDF_OpenSession(void *device, session **s) { return *s = calloc(1, sizeof **s), OK; }
int SDF_CloseSession(session *s) { return free(s), OK; }
int SDF_GetDeviceInfo(session *s, DEVICEINFO *d) { return *d = (DEVICEINFO){"Hutong", "double", "1"}, exists(s, 1); }

int SDF_GetPrivateKeyAccessRight(session *s, unsigned i, byte *pin, unsigned n) {
	if (exists(s, i)) return exists(s, i);
	note("new-pin");
	s->right[i] = n == 8 && !memcmp(pin, "11111111", 8) && !has("new-pin");
	return usable(s, i);
}
int SDF_ReleasePrivateKeyAccessRight(session *s, unsigned i) { return exists(s, i) ?: (s->right[i] = 0); }

static int export(session *s, unsigned i, int use, ECCrefPublicKey *out) {
	byte point[65];
	EVP_PKEY_CTX_free(key(i, use, point));
	*out = (ECCrefPublicKey){256};
	memcpy(out->x + 32, point + 1, 32), memcpy(out->y + 32, point + 33, 32);
	return exists(s, i);
}
int SDF_ExportSignPublicKey_ECC(session *s, unsigned i, ECCrefPublicKey *out) { return export(s, i, SIGNING, out); }
int SDF_ExportEncPublicKey_ECC(session *s, unsigned i, ECCrefPublicKey *out) { return export(s, i, ENCRYPTION, out); }

int SDF_InternalSign_ECC(session *s, unsigned i, byte *e, unsigned n, ECCSignature *out) {
	if (usable(s, i)) return usable(s, i);
	byte point[65], der[80];
	size_t size = sizeof der;
	EVP_PKEY_CTX *ctx = key(i, SIGNING, point);
	int good = n == 32 && EVP_PKEY_sign_init(ctx) == 1 && EVP_PKEY_sign(ctx, der, &size, e, n) == 1;
	EVP_PKEY_CTX_free(ctx);
	if (!good) return SKOPERR;
	ECDSA_SIG *signature = d2i_ECDSA_SIG(NULL, &(const byte *){der}, size);
	BN_bn2binpad(ECDSA_SIG_get0_r(signature), out->r, 64);
	int result = midway(s, out->r + 63);
	if (result == OK) BN_bn2binpad(ECDSA_SIG_get0_s(signature), out->s, 64);
	ECDSA_SIG_free(signature);
	return result;
}

/* Appends an ASN.1 INTEGER or OCTET STRING. */
static void append(ASN1_SEQUENCE_ANY *to, int type, const byte *data, int n) {
	for (; type == V_ASN1_INTEGER && n > 1 && !*data; n--) data++;
	ASN1_STRING *value = ASN1_STRING_type_new(type);
	ASN1_TYPE *element = ASN1_TYPE_new();
	ASN1_STRING_set(value, data, n), ASN1_TYPE_set(element, type, value), sk_ASN1_TYPE_push(to, element);
}

#ifdef SHORT_DECRYPT
int SDF_InternalDecrypt_ECC(session *s, unsigned i, ECCCipher *in, byte *out, unsigned *n) {
#else
int SDF_InternalDecrypt_ECC(session *s, unsigned i, unsigned algorithm, ECCCipher *in, byte *out, unsigned *n) {
	if (algorithm != 0x00020800) return ALGNOTSUPPORT;
#endif
	if (usable(s, i)) return usable(s, i);
	ASN1_SEQUENCE_ANY *parts = sk_ASN1_TYPE_new_null();
	append(parts, V_ASN1_INTEGER, in->x, 64), append(parts, V_ASN1_INTEGER, in->y, 64);
	append(parts, V_ASN1_OCTET_STRING, in->M, 32), append(parts, V_ASN1_OCTET_STRING, in->C, in->L);
	byte point[65], *der = NULL;
	size_t length = i2d_ASN1_SEQUENCE_ANY(parts, &der), size = in->L;
	EVP_PKEY_CTX *ctx = key(i, ENCRYPTION, point);
	int good = EVP_PKEY_decrypt_init(ctx) == 1 && EVP_PKEY_decrypt(ctx, out, &size, der, length) == 1;
	EVP_PKEY_CTX_free(ctx), OPENSSL_free(der), sk_ASN1_TYPE_pop_free(parts, ASN1_TYPE_free);
	*n = size;
	return midway(s, out) ?: good ? OK : SKOPERR;
}
