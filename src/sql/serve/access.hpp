#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <string>

#include "core/base/metrics.hpp"
#include "core/rt/world.hpp"
#include "core/security/login_throttle.hpp"
#include "sql/serve/account.hpp"
#include "sql/serve/data_source.hpp"
#include "sql/serve/query/query_runner.hpp"
#include "sql/serve/table_registry.hpp"

/// Logins, rights and limits. Everything here belongs to the service's core.
namespace moldau::serve {

/// Lets a number of tasks run at once, in the order of their arrival.
class turn_queue {
 public:
  turn_queue(rt::world& home, unsigned count) : home_(home), free_(count) {}

  rt::task<void> take();
  void release();
  /// Runs a blocking call on a worker when its turn comes. An exception becomes an error.
  [[nodiscard]] rt::task<result<void>> run(std::function<result<void>()> call);

 private:
  rt::world& home_;
  unsigned free_;
  std::deque<rt::event*> waiting_;
};

/// The parts that all connections share.
struct service_parts {
  static constexpr unsigned waits_max = 32;
  static constexpr unsigned checks_max = 8;

  service_parts(rt::world& on, const options& with, client::admin admin);

  /// In Prometheus's format. They name no topic, because they need no login.
  [[nodiscard]] std::string write_metrics();

  rt::world& home;
  const options& settings;
  table_registry tables;
  query_runner runner;
  turn_queue queries{home, query_runner::queries_max};
  turn_queue waits{home, waits_max};
  turn_queue checks{home, checks_max};
  /// Of the results that haven't been sent yet.
  std::atomic<std::int64_t> result_bytes = 0;

  base::metrics metrics;
  std::unique_ptr<base::counter> lookups;
  std::unique_ptr<base::counter> failed_queries;
  std::unique_ptr<base::histogram> query_seconds;
  std::unique_ptr<base::counter> failed_logins;
  std::unique_ptr<base::counter> slow_subscribers;
  std::unique_ptr<base::gauge> subscribers;
  std::unique_ptr<base::gauge> connections;
};

/// One user's way to the tables, which all of that user's connections share. It asks the brokers for the user's right
/// every few seconds, and for the password every minute. So a connection ends soon after either has changed.
class user_access final : public data_source {
 public:
  user_access(service_parts& parts, std::shared_ptr<account> user);

  std::optional<table_state> find_open(std::string_view name) override;
  rt::task<result<table_state>> open(std::string name, bool waits_for_writes, std::stop_token stop) override;
  rt::task<result<std::shared_ptr<const query_answer>>> query(query_request request, std::stop_token stop) override;
  void count_lookup() override { parts_.lookups->add(); }

  /// The table, which may still be loading, if the user may read it now.
  [[nodiscard]] rt::task<result<std::shared_ptr<served_table>>> authorize(std::string name);
  [[nodiscard]] rt::task<result<void>> check_login();

 private:
  struct grant {
    std::weak_ptr<served_table> table;
    rt::time_point expires_at;
  };

  [[nodiscard]] std::shared_ptr<served_table> find_granted(std::string_view name) const;

  service_parts& parts_;
  const std::shared_ptr<account> user_;
  /// By the name as the user has written it.
  std::map<std::string, grant, std::less<>> grants_;
  rt::time_point login_expires_at_;
  bool is_refused_ = false;
  /// A thousand subscribers make one request to the brokers.
  turn_queue turns_;
  std::uint64_t outages_ = 0;
  error last_outage_;
};

/// Finds the `user_access` for a name and a password.
class login_desk {
 public:
  login_desk(service_parts& parts, client::admin own);

  /// Null if the service needs logins.
  [[nodiscard]] const std::shared_ptr<user_access>& anonymous() const { return anonymous_; }
  /// Errors: `sasl_authentication_failed`; `throttling_quota_exceeded` after many of those from this address.
  [[nodiscard]] rt::task<result<std::shared_ptr<user_access>>> log_in(std::string user, std::string password,
                                                                      std::string address);
  /// Call it every second. It closes the clients of users who have left.
  void tick();

 private:
  struct known_login {
    std::shared_ptr<user_access> access;
    int unused_seconds = 0;
  };

  service_parts& parts_;
  std::shared_ptr<user_access> anonymous_;
  /// By the digest of name and password, so that the time of a lookup reveals nothing.
  std::map<std::string, known_login> known_;
  security::login_throttle throttle_;
  /// The addresses whose password is being checked. The throttle must see one failure before the next attempt.
  std::map<std::string, rt::event> checking_;
};

}  // namespace moldau::serve
