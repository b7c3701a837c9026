#pragma once

#include <memory>

// OpenSSL's types, without its headers.
struct evp_pkey_st;
struct x509_st;

namespace moldau::security::tls {

/// An owning pointer to an object of OpenSSL, with the function that frees it.
template <auto Free>
struct free_with {
  template <typename T>
  void operator()(T* object) const {
    Free(object);
  }
};
template <typename T, auto Free>
using handle = std::unique_ptr<T, free_with<Free>>;

void free_key(evp_pkey_st* key);
void free_certificate(x509_st* certificate);
using key_handle = handle<evp_pkey_st, free_key>;
using certificate_handle = handle<x509_st, free_certificate>;

}  // namespace moldau::security::tls
