#pragma once

#include "mongodb/client/setting_table.hpp"

namespace moldau::connectors::mongodb {

/// A JKS, PKCS12 or PEM file.
struct store_file {
  std::string path;
  std::string password;
};

struct connection_options {
  std::string uri;
  store_file trust_store = {};
  store_file key_store = {};
  bool has_server_api = false;
  bool is_api_strict = false;
  bool has_deprecation_errors = false;
};

/// A connection string, split where it may be changed. The parts stay percent-encoded.
struct uri_parts {
  /// With "://".
  std::string scheme;
  /// With "@"; may be empty.
  std::string login;
  std::string hosts;
  std::string database;
  std::string query;

  /// `name` is the setting that holds the text. Errors don't show the text.
  [[nodiscard]] static result<uri_parts> parse(std::string_view name, std::string_view text);
  /// Nothing if the query lacks the option.
  [[nodiscard]] std::optional<std::string_view> option(std::string_view name) const;
  [[nodiscard]] bool uses_tls() const;
  /// An option that the query already has wins.
  void add_option(std::string_view name, std::string_view text);
  [[nodiscard]] std::string text() const;
};

/// The settings that MongoDB's source and sink share.
void declare_connection(config_definition& into);
[[nodiscard]] result<connection_options> read_connection_options(const settings& with);

/// `mongo.errors.tolerance`, or else `errors.tolerance`.
[[nodiscard]] bool tolerates_errors(const settings& with);

}  // namespace moldau::connectors::mongodb
