#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"
#include "sql/query/read_options.hpp"

namespace moldau::serve {

/// One user's clients, or without logins the service's own. The brokers alone decide about its rights. Any thread may
/// call it, and its calls block.
class account {
 public:
  /// An empty `user` stands for everybody.
  account(std::string user, sql::read_options reading, client::admin admin)
      : user_(std::move(user)), reading_(std::move(reading)), admin_(std::move(admin)) {}

  /// Logs in to the brokers on a new connection, because they leave open ones alone when a password changes.
  /// Errors: `sasl_authentication_failed`; any other if the cluster can't be asked.
  [[nodiscard]] static result<std::shared_ptr<account>> log_in(sql::read_options reading,
                                                               const std::vector<client::sasl_mechanism>& mechanisms,
                                                               const std::string& user, const std::string& password);
  /// The same with this account's password.
  [[nodiscard]] result<void> check_password() const;

  /// The exact name of the topic, if the user may read it. As in SQL, case matters only if it tells two topics apart.
  /// Errors: `topic_authorization_failed`, `unknown_topic_or_partition`.
  [[nodiscard]] result<std::string> authorize(const std::string& name, const std::stop_token& stop);
  /// The topics that the user may read, sorted, without those that services keep for themselves.
  [[nodiscard]] result<std::vector<std::string>> list_readable(const std::stop_token& stop);

  [[nodiscard]] bool is_anonymous() const { return user_.empty(); }
  [[nodiscard]] const sql::read_options& reading() const { return reading_; }

 private:
  const std::string user_;
  const sql::read_options reading_;
  client::admin admin_;
};

}  // namespace moldau::serve
