#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "core/peer/connection.hpp"
#include "core/rt/task.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"

/// The arguments of `cluster::with_retries`, in a form that its loop can use without being a template.
namespace moldau::client {

/// The kind of key that a coordinator is found by, numbered as on the wire.
enum class coordinator_type : std::int8_t { group = 0, transaction = 1 };

/// The broker that a request goes to. It is looked up again for each attempt.
class destination {
 public:
  /// As `cluster::any`.
  [[nodiscard]] static destination any() { return destination(kind::any); }
  /// That broker, or with `no_broker` as `cluster::any_broker`.
  [[nodiscard]] static destination broker(broker_id id);
  /// Any broker, for a request that changes the cluster: the following reads go to the broker that has responded.
  [[nodiscard]] static destination any_broker_for_change();
  /// The controller, or a broker that forwards to it. The following reads go there too.
  [[nodiscard]] static destination controller();
  /// The coordinator of a group or a transactional id. It is forgotten when its response says that it has moved.
  [[nodiscard]] static destination coordinator(std::string key, coordinator_type type = coordinator_type::group);

 private:
  friend class cluster;
  enum class kind : std::uint8_t { any, any_broker, broker, controller, coordinator };

  explicit destination(kind which) : kind_(which) {}

  kind kind_;
  bool pins_ = false;
  broker_id broker_ = no_broker;
  coordinator_type type_ = coordinator_type::group;
  std::string key_;
};

class retried_request {
 public:
  [[nodiscard]] virtual rt::any_task send(peer::connection& to) = 0;
  /// The code in the response of a finished `send` that decides about a retry. Errors: there is no response.
  [[nodiscard]] virtual result<errc> check(const rt::any_task& sent) = 0;

 protected:
  ~retried_request() = default;
};

template <typename Ask, typename Judge>
class retried_request_of final : public retried_request {
  using outcome_type = decltype(std::declval<Ask&>()(std::declval<peer::connection&>()))::value_type;

 public:
  retried_request_of(Ask& ask, Judge& judge) : ask_(ask), judge_(judge) {}

  rt::any_task send(peer::connection& to) override { return ask_(to); }
  result<errc> check(const rt::any_task& sent) override {
    outcome_type& got = sent.value<outcome_type>().get();
    if (!got) return std::unexpected(std::move(got).error());
    return judge_(*got);
  }
  [[nodiscard, gnu::noinline]] static outcome_type outcome(result<rt::any_task>& last) {
    if (!last) return std::unexpected(std::move(last).error());
    return last->value<outcome_type>().take();
  }

 private:
  Ask& ask_;
  Judge& judge_;
};

}  // namespace moldau::client
