#include "servers.hpp"

#include <pwd.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <stdexcept>
#include <vector>

#include "../../common/tests/server_process.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connectors::test_support;  // NOLINT(google-build-using-namespace)

class sqlite_files final : public test_server {
 public:
  connect::properties fresh() override {
    return {
        {"connection.url", "jdbc:sqlite:" + (folder_.path() / ("test" + std::to_string(++count_) + ".db")).string()}};
  }

 private:
  temporary_folder folder_;
  int count_ = 0;
};

constexpr const char* secret = "it's 100% secret";

void write_file(const std::filesystem::path& where, const std::string& text) {
  std::ofstream(where) << text;
}

/// What both servers have in common: a folder that belongs to the package's user.
class server_in_folder : public test_server {
 public:
  explicit server_in_folder(std::string user) : user_(std::move(user)), port_(free_port()) {
    if (geteuid() != 0) return;
    const passwd* const found = getpwnam(user_.c_str());
    if (found == nullptr || chown(folder_.path().c_str(), found->pw_uid, found->pw_gid) != 0) {
      throw std::runtime_error("The user " + user_ + " is missing: install the server's package");
    }
  }
  std::pair<std::string, std::string> certificates() override {
    for (const std::string name : {"own", "other"}) {
      run_to_end(user_, {"openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                         "-subj", "/CN=127.0.0.1", "-addext", "subjectAltName=IP:127.0.0.1", "-out",
                         in_folder(name + ".crt"), "-keyout", in_folder(name + ".key")});
    }
    return {in_folder("own.crt"), in_folder("other.crt")};
  }
  void restart(bool with_tls) override {
    has_tls_ = with_tls;
    process_.reset();
    start();
  }

 protected:
  virtual void start() = 0;
  [[nodiscard]] std::string in_folder(const std::string& name) const { return (folder_.path() / name).string(); }
  /// A new database, made by the one who owns them all.
  connect::properties fresh_at(const std::string& url, const std::string& first) {
    connect::properties out = {
        {"connection.url", url + first}, {"connection.user", "ada"}, {"connection.password", secret}};
    const std::string name = "test" + std::to_string(++count_);
    const auto made = open(*access_from(connect::settings(connection_keys(), out)));
    if (!made) throw std::runtime_error(made.error().message);
    if (const auto done = (*made)->run("CREATE DATABASE " + name); !done)
      throw std::runtime_error(done.error().message);
    out["connection.url"] = url + name;
    return out;
  }

  temporary_folder folder_;
  std::string user_;
  std::string port_;
  /// What the program said that made the data, for those who look for a fault.
  std::string installed_;
  bool has_tls_ = false;
  std::unique_ptr<server_process> process_;
  int count_ = 0;
};

class postgres_server final : public server_in_folder {
 public:
  postgres_server() : server_in_folder("postgres") {
    write_file(in_folder("secret"), secret);
    installed_ =
        run_to_end(user_, {programs + "initdb", "-D", in_folder("data"), "-U", "ada", "--pwfile", in_folder("secret"),
                           "-A", "scram-sha-256", "--no-sync", "--no-locale", "-E", "UTF8"});
    start();
  }
  connect::properties fresh() override { return fresh_at("jdbc:postgresql://127.0.0.1:" + port_ + "/", "postgres"); }

 private:
  void start() override {
    process_ = std::make_unique<server_process>(
        user_,
        std::vector<std::string>{programs + "postgres", "-D", in_folder("data"), "-h", "127.0.0.1", "-p", port_, "-k",
                                 folder_.path().string(), "-F", "-c", "shared_buffers=16MB",
                                 has_tls_ ? "--ssl=on" : "--ssl=off", "--ssl_cert_file=" + in_folder("own.crt"),
                                 "--ssl_key_file=" + in_folder("own.key")},
        "ready to accept connections",
        SIGINT);  // SIGTERM waits for the clients.
    process_->wait_until_ready();
  }
  inline static const std::string programs = "/usr/lib/postgresql/15/bin/";
};

class mariadb_server final : public server_in_folder {
 public:
  mariadb_server() : server_in_folder("mysql") {
    write_file(in_folder("users.sql"),
               "CREATE USER IF NOT EXISTS 'ada'@'127.0.0.1' IDENTIFIED BY 'it''s 100% secret';\n"
               "GRANT ALL ON *.* TO 'ada'@'127.0.0.1';\n");
    installed_ =
        run_to_end(user_, {"mariadb-install-db", "--no-defaults", "--datadir=" + in_folder("data"), "--skip-test-db",
                           "--innodb-log-file-size=8M", "--auth-root-authentication-method=normal"});
    start();
  }
  connect::properties fresh() override { return fresh_at("jdbc:mariadb://127.0.0.1:" + port_ + "/", "mysql"); }

 private:
  void start() override {
    process_ = std::make_unique<server_process>(
        user_,
        std::vector<std::string>{"mariadbd", "--no-defaults", "--datadir=" + in_folder("data"),
                                 "--socket=" + in_folder("socket"), "--port=" + port_, "--character-set-server=utf8mb4",
                                 "--bind-address=127.0.0.1", "--skip-name-resolve",
                                 "--init-file=" + in_folder("users.sql"), "--innodb-log-file-size=8M",
                                 "--innodb-buffer-pool-size=16M", "--innodb-flush-log-at-trx-commit=0",
                                 "--pid-file=" + in_folder("pid"), "--ssl-cert=" + in_folder("own.crt"),
                                 "--ssl-key=" + in_folder("own.key"), has_tls_ ? "--ssl" : "--skip-ssl"},
        "ready for connections");
    process_->wait_until_ready();
  }
};

}  // namespace

test_server& server(const std::string& kind) {
  static std::map<std::string, std::unique_ptr<test_server>> all;
  auto& one = all[kind];
  if (!one && kind == "sqlite") one = std::make_unique<sqlite_files>();
  if (!one && kind == "postgres") one = std::make_unique<postgres_server>();
  if (!one && kind == "mariadb") one = std::make_unique<mariadb_server>();
  return *one;
}

std::string SqlTest::text_of(const connect::value& one) {
  switch (one.kind()) {
    case connect::value_kind::null:
      return "null";
    case connect::value_kind::string:
      return std::string(one.text());
    case connect::value_kind::decimal:
    case connect::value_kind::float32:
    case connect::value_kind::float64: {
      const bool is_decimal = one.kind() == connect::value_kind::decimal;
      std::string out = is_decimal ? connect::decimal_text(one) : std::to_string(one.number());
      while (out.contains('.') && out.ends_with('0')) out.pop_back();
      if (is_decimal && out.ends_with('.')) out.pop_back();
      return out;
    }
    case connect::value_kind::bytes:
      return std::to_string(one.bytes().size()) + " bytes";
    default:
      return std::to_string(one.integer());
  }
}

}  // namespace moldau::connectors::sql
