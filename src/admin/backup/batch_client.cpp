#include "admin/backup/batch_client.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/description.hpp"
#include "admin/copy/log/requests.hpp"
#include "admin/copy/survey/current_settings.hpp"
#include "client/runtime.hpp"
#include "core/wire/restored_batches.hpp"

namespace moldau::backup {

struct batch_client::state {
  state(client::client_options chosen, timing waits)
      : time(std::move(waits)),
        options(std::move(chosen)),
        home(options),
        cluster(std::make_shared<client::cluster>(home.world(), options)) {}

  rt::task<result<fetched_batches>> fetch(topic_partition of, topic_id topic, copy::batch_query query) {
    auto got = co_await copy::fetch_batches(cluster, of, query);
    const client::topic_view* known = cluster->view().topic(of.topic);
    if (got && known != nullptr && copy::are_different_topics(known->id, topic)) {
      cluster->view().drop(of.topic);
      co_return fail(errc::unknown_topic_or_partition,
                     fmt::format("'{}' was created again, or a broker has outdated metadata about it", of.topic));
    }
    co_return got;
  }

  rt::task<result<void>> append(topic_partition to, std::vector<std::byte> field) {
    std::map<topic_partition, bytes_view> one{{to, field}};
    const auto all = co_await copy::send_appends(cluster, std::move(one), wire::restored_batches_tag,
                                                 options.request_timeout_ms, client::persistence::until_timeout);
    const result<void>& done = all.at(to);
    if (done || done.error().code != errc::offset_out_of_range) co_return done;
    co_return fail(done.error().code,
                   fmt::format("'{}' was written to by another client: {}", to.topic, done.error().message));
  }
  rt::task<result<topic_survey>> survey_topics() {
    client::retry_timer timer(*cluster, options.api_timeout_ms);
    while (true) {
      auto out = co_await copy::survey_topics(*cluster);
      if (out || !client::may_retry(out.error().code)) co_return out;
      if (!co_await timer.wait()) co_return out;
    }
  }
  timing time;
  client::client_options options;
  client::runtime home;
  std::shared_ptr<client::cluster> cluster;
};

batch_client::batch_client(client::client_options options, timing time)
    : state_(std::make_unique<state>(std::move(options), std::move(time))) {}

batch_client::~batch_client() {
  const auto close = [this](const call_token&) -> rt::task<result<void>> {
    state_->cluster->close();
    co_return result<void>();
  };
  static_cast<void>(state_->time.wait(state_->home.start<void>([&](const call_token& token) { return close(token); })));
  state_->home.stop();
}

result<fetched_batches> batch_client::fetch(const topic_partition& from, offset at, std::int32_t max_bytes,
                                            topic_id topic, bool may_be_at_end) {
  constexpr std::int32_t wait_ms = 2000;
  const copy::batch_query query{
      .from = at, .max_bytes = max_bytes, .max_wait_ms = wait_ms, .may_be_at_end = may_be_at_end};
  return state_->time.wait(state_->home.start<fetched_batches>([&] { return state_->fetch(from, topic, query); }));
}

result<topic_survey> batch_client::survey_topics() {
  return state_->time.wait(state_->home.start<topic_survey>([this] { return state_->survey_topics(); }));
}

result<probed_rights> batch_client::probe_rights(std::vector<std::string> topics, std::vector<std::string> groups) {
  return state_->time.wait(
      state_->home.start<probed_rights>([&] { return backup::probe_rights(*state_->cluster, topics, groups); }));
}

result<std::vector<client::acl_binding>> batch_client::describe_acls() {
  return state_->time.wait(state_->home.start<std::vector<client::acl_binding>>(
      [this] { return copy::describe_current_acls(*state_->cluster, client::persistence::until_timeout); }));
}

result<copy::described_settings> batch_client::describe_settings(std::vector<std::string> topics) {
  return state_->time.wait(state_->home.start<copy::described_settings>(
      [&] { return copy::describe_current_settings(*state_->cluster, topics, client::persistence::until_timeout); }));
}

result<void> batch_client::append(const topic_partition& to, offset expected_end, bytes_view batches) {
  std::vector<std::byte> field = copy::begin_append(expected_end);
  field.insert(field.end(), batches.begin(), batches.end());
  copy::clear_delete_horizons(mutable_bytes(field).last(batches.size()));
  return state_->time.wait(state_->home.start<void>([&] { return state_->append(to, std::move(field)); }));
}

}  // namespace moldau::backup
