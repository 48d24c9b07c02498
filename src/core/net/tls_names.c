/*
 * The names in a certificate, for allow_self_signed. That option comes from PHP's streams, and homemade certificates
 * rely on what they accept and OpenSSL's check does not: an address as a text, a dot at the end, and wildcards such as
 * *.local. OpenSSL in turn accepts a second common name, which they refuse.
 */
#include "rl_tls.h"

#ifdef REDISLOCK_TLS

/* First, because OpenSSL has to take back what the headers of Windows define. */
# include "rl_socket.h"

# include "rl_tls_private.h"

# include <openssl/x509v3.h>
# include <string.h>

typedef struct {
	const char *start;
	size_t length;
} span;

static span span_of(const ASN1_STRING *text)
{
	return (span) {(const char *) ASN1_STRING_get0_data(text), (size_t) ASN1_STRING_length(text)};
}

static span without_final_dot(span name)
{
	if (name.length > 0 && name.start[name.length - 1] == '.') {
		name.length--;
	}
	return name;
}

/* Not tolower(), which follows the application's locale. */
static int lower(char letter)
{
	return letter >= 'A' && letter <= 'Z' ? letter - 'A' + 'a' : letter;
}

static bool is_same(const char *one, const char *other, size_t length)
{
	for (size_t i = 0; i < length; i++) {
		if (lower(one[i]) != lower(other[i])) {
			return false;
		}
	}
	return true;
}

/* One asterisk in the first label stands for any characters but a dot. */
static bool matches(span pattern, span name)
{
	size_t head = 0, tail;

	while (head < pattern.length && pattern.start[head] != '*' && pattern.start[head] != '.') {
		head++;
	}
	if (head == pattern.length || pattern.start[head] == '.') {
		return pattern.length == name.length && is_same(pattern.start, name.start, name.length);
	}
	tail = pattern.length - head - 1;
	return head + tail <= name.length && is_same(pattern.start, name.start, head)
		&& is_same(pattern.start + head + 1, name.start + name.length - tail, tail)
		&& memchr(name.start + head, '.', name.length - head - tail) == NULL;
}

/* Only the first one counts. */
static bool has_common_name(const X509 *certificate, span name)
{
	const X509_NAME *subject = X509_get_subject_name(certificate);
	int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);

	return index >= 0 && matches(span_of(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index))), name);
}

bool rl_tls_has_name(X509 *certificate, const char *name, bool is_host)
{
	const span given = {name, strlen(name)};
	const span wanted = is_host ? without_final_dot(given) : given;
	GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
	bool found = X509_check_ip_asc(certificate, name, 0) == 1, replaces_common_name = false;

	for (int i = 0; !found && i < sk_GENERAL_NAME_num(names); i++) {
		const GENERAL_NAME *one = sk_GENERAL_NAME_value(names, i);

		found = one->type == GEN_DNS && matches(without_final_dot(span_of(one->d.dNSName)), wanted);
		if (one->type == GEN_DNS || one->type == GEN_URI || one->type == GEN_OTHERNAME) {
			replaces_common_name = true;
		}
	}
	GENERAL_NAMES_free(names);
	return found || (!replaces_common_name && has_common_name(certificate, wanted));
}

#endif
