#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "sql/access.hpp"

namespace moldau::connectors::sql {

/// A database of this test program's own. It lasts until the program ends.
class test_server {
 public:
  virtual ~test_server() = default;
  /// `connection.url`, `connection.user` and `connection.password` of an empty database.
  virtual connect::properties fresh() = 0;
  /// Ends the server's process and starts another with the same data.
  virtual void restart(bool /*with_tls*/) {}
  /// Two certificate files for 127.0.0.1: the one that the server uses with TLS, and another one.
  virtual std::pair<std::string, std::string> certificates() { return {}; }
};

/// "sqlite", "postgres" or "mariadb". The servers run in temporary folders, as the users of their packages, and listen
/// on loopback only.
test_server& server(const std::string& kind);

/// A test that runs against each of them.
class SqlTest : public testing::TestWithParam<const char*> {
 protected:
  SqlTest() : properties_(server(GetParam()).fresh()) { properties_["name"] = "books"; }

  database& admin() {
    if (!admin_) {
      auto to = access_from(connect::settings(connection_keys(), properties_));
      to->may_create = true;
      auto made = open(*to);
      if (!made) throw std::runtime_error(made.error().message);
      admin_ = *std::move(made);
    }
    return *admin_;
  }
  void run(const std::string& statement) {
    const auto done = admin().run(statement);
    ASSERT_TRUE(done) << done.error().message;
  }
  /// All rows as text: "1|Ada;2|Bob".
  std::string rows(const std::string& query) {
    const auto cursor = admin().query(query, {}, 100);
    if (!cursor) return cursor.error().message;
    std::string out;
    while (true) {
      const auto one = (*cursor)->next();
      if (!one) return one.error().message;
      if (one->empty()) return out;
      if (!out.empty()) out += ";";
      for (std::size_t i = 0; i < one->size(); ++i) out += (i == 0 ? "" : "|") + text_of((*one)[i]);
    }
  }
  /// A value, readable.
  static std::string text_of(const connect::value& one);

  connect::properties properties_;
  std::unique_ptr<database> admin_;
};

}  // namespace moldau::connectors::sql
