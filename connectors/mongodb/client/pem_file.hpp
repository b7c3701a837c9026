#pragma once

#include "mongodb/client/connection_options.hpp"

namespace moldau::connectors::mongodb {

/// A Java key store as a PEM file in memory, since libmongoc reads only PEM files.
class pem_file {
 public:
  pem_file() = default;
  pem_file(const pem_file&) = delete;
  pem_file& operator=(const pem_file&) = delete;
  ~pem_file();

  /// Call it once. `with_key`: a key and its chain, instead of trusted certificates.
  [[nodiscard]] result<void> convert(const store_file& store, bool with_key);
  [[nodiscard]] std::string path() const;

 private:
  int descriptor_ = -1;
};

}  // namespace moldau::connectors::mongodb
