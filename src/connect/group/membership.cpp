#include "connect/group/membership.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "connect/await.hpp"
#include "connect/former_member.hpp"
#include "connect/group/local_group.hpp"

namespace moldau::connect {
namespace {

constexpr std::string_view protocol_names[] = {"default", "compatible", "sessioned"};

std::int16_t version_of(std::string_view protocol) {
  for (std::int16_t i = 0; i < 3; ++i) {
    if (protocol_names[i] == protocol) return i;
  }
  return 0;
}

}  // namespace

/// What the client calls, on its own thread; everything of substance happens on the worker's core.
class membership::work_in_group final : public client::group_work, public std::enable_shared_from_this<work_in_group> {
 public:
  work_in_group(rt::world& home, membership& owner, std::int16_t version_max)
      : home_(home), owner_(&owner), version_max_(version_max) {}

  /// On the core: what to say when joining.
  void say(subscription what) {
    const std::lock_guard held(mutex_);
    said_ = std::move(what);
  }
  /// On the core: the owner is going.
  void forget_owner() { owner_ = nullptr; }

  std::vector<client::group_protocol> protocols() override {
    const std::lock_guard held(mutex_);
    claimed_ = said_.current.value_or(assignment());
    std::vector<client::group_protocol> out;
    for (std::int16_t version = version_max_; version >= 0; --version) {
      subscription what = said_;
      what.version = version;
      out.push_back({std::string(protocol_names[version]), encode(what)});
    }
    return out;
  }

  async<std::map<std::string, shared_bytes>> lead(std::string protocol,
                                                  std::vector<client::group_peer> members) override {
    const promise<std::map<std::string, shared_bytes>> done;
    home_.post([self = shared_from_this(), this, done, protocol = std::move(protocol),
                members = std::move(members)]() mutable {
      if (owner_ == nullptr) return;
      owner_->running_.spawn([](membership& in, promise<std::map<std::string, shared_bytes>> to, std::string name,
                                std::vector<client::group_peer> all) -> rt::task<void> {
        to.set(co_await in.lead(std::move(name), std::move(all)));
      }(*owner_, done, std::move(protocol), std::move(members)));
    });
    return done.get_async();
  }

  async<void> revoke(const client::group_metadata&) override {
    const promise<void> done;
    home_.post([self = shared_from_this(), this, done] {
      if (owner_ != nullptr) owner_->running_.spawn(owner_->prepare_to_join(done));
    });
    return done.get_async();
  }

  result<void> joined(const client::group_part& part) override {
    worker_part read;
    if (!part.bytes.empty()) {
      MOLDAU_TRY_ASSIGN(read, decode_part(part.bytes));
    }
    home_.post([self = shared_from_this(), this, read = std::move(read), leads = part.is_leader, claimed = claimed_,
                generation = part.of.generation]() mutable {
      if (owner_ != nullptr) owner_->take_part(std::move(read), std::move(claimed), leads, generation);
    });
    return {};
  }

  void lost(const client::group_metadata&) override {
    {
      // The next JoinGroup request may go out before the core has stopped the work.
      const std::lock_guard held(mutex_);
      if (said_.current) said_.current = assignment();
    }
    home_.post([self = shared_from_this(), this] {
      if (owner_ != nullptr) owner_->lose_work();
    });
  }

  void failed(const error& why) override {
    home_.post([self = shared_from_this(), this, why] {
      if (owner_ == nullptr || owner_->is_stopping_) return;
      owner_->in_.home.log().named("connect").error("out of the group {}: {}", owner_->in_.config.text("group.id"),
                                                    why.message);
      owner_->rejoin_timer_ = owner_->in_.home.post_at(owner_->in_.home.now() + std::chrono::seconds(1), [self, this] {
        if (owner_ != nullptr && owner_->member_) static_cast<void>(owner_->member_->join());
      });
    });
  }

 private:
  rt::world& home_;
  membership* owner_;
  std::int16_t version_max_;
  std::mutex mutex_;
  subscription said_;
  /// The work that the last JoinGroup request reported. Used on the client's thread only.
  assignment claimed_;
};

membership::membership(options chosen)
    : in_(std::move(chosen)), balancer_(in_.config.integer("scheduled.rebalance.max.delay.ms")) {
  const std::string_view protocol = in_.config.text("connect.protocol");
  version_ = protocol == "eager" ? std::int16_t{0} : version_of(protocol);
  member_work_ = std::make_shared<work_in_group>(in_.home, *this, version_);
}
membership::~membership() {
  member_work_->forget_owner();
}

void membership::publish() {
  member_work_->say({.url = in_.url,
                     .config_offset = in_.configs.position(),
                     .current = has_part_ ? std::optional(mine_) : std::nullopt});
}

rt::task<result<void>> membership::start() {
  publish();
  // "http://host:port/": this worker has the port now, so whoever joined from there is gone.
  const std::string at = in_.url.substr(in_.url.find("//") + 2);
  const std::string& machine = in_.local_host_name;
  MOLDAU_CO_TRY_ASSIGN(auto to_cluster,
                       in_.config.client_options(worker_client_id(at.substr(0, at.find('/')), machine)));
  const std::string group(in_.config.text("group.id"));
  if (!machine.empty()) {
    const auto checked = co_await in_.home.offload([&] { return check_group_is_local(to_cluster, group, machine); });
    MOLDAU_CO_TRY(checked);
  }
  co_await in_.home.offload([&] { remove_former_member(to_cluster, group, in_.home.log().named("connect")); });
  MOLDAU_CO_TRY_ASSIGN(
      member_, client::group_member::make({.client = std::move(to_cluster),
                                           .group_id = group,
                                           .protocol_type = "connect",
                                           .session_timeout_ms = in_.config.integer("session.timeout.ms"),
                                           .rebalance_timeout_ms = in_.config.integer("rebalance.timeout.ms"),
                                           .heartbeat_interval_ms = in_.config.integer("heartbeat.interval.ms")},
                                          member_work_));
  co_return co_await on_home(in_.home, member_->join());
}

rt::task<void> membership::stop() {
  is_stopping_ = true;
  in_.configs.set_leader(false);
  rejoin_timer_.reset();
  if (member_) static_cast<void>(co_await on_home(in_.home, member_->close()));
  co_await running_.drained();
}

void membership::configs_changed() {
  publish();
  if (has_part_) rejoin("connectors or tasks have changed");
}

void membership::rejoin(std::string why) {
  if (member_ && !is_stopping_) static_cast<void>(member_->rejoin(std::move(why)));
}

assignment membership::configured() const {
  assignment out;
  for (const auto& [name, one] : in_.configs.connectors()) {
    out.connectors.insert(name);
    if (one.target == target_state::stopped) continue;
    for (std::size_t i = 0; i < one.tasks.size(); ++i) out.tasks.insert({name, static_cast<std::int32_t>(i)});
  }
  return out;
}

rt::task<result<std::map<std::string, shared_bytes>>> membership::lead(std::string protocol,
                                                                       std::vector<client::group_peer> members) {
  const std::int16_t version = version_of(protocol);
  std::map<std::string, assignment> running;
  std::map<std::string, std::string> urls;
  std::int64_t newest = in_.configs.position();
  for (const client::group_peer& one : members) {
    MOLDAU_CO_TRY_ASSIGN(subscription said, decode_subscription(one.metadata));
    newest = std::max(newest, said.config_offset);
    urls[one.id] = said.url;
    running[one.id] = std::move(said.current).value_or(assignment());
  }
  worker_part common{.version = version, .leader_url = in_.url};
  for (const auto& [id, url] : urls) {
    if (url == in_.url) common.leader = id;
  }
  if (in_.configs.position() < newest) {
    const auto read =
        co_await in_.configs.catch_up(std::chrono::milliseconds(in_.config.integer("worker.sync.timeout.ms")));
    if (!read) common.error = 1;
  }
  common.config_offset = std::max(newest, in_.configs.position());
  std::map<std::string, work_change> changes;
  if (common.error == 0 && version == 0) {
    std::vector<std::string> ids;
    for (const auto& [id, url] : urls) ids.push_back(id);
    changes = deal_anew(configured(), ids);
  } else if (common.error == 0) {
    const std::int64_t now_ms =
        std::chrono::duration_cast<std::chrono::milliseconds>(in_.home.now().time_since_epoch()).count();
    auto plan = balancer_.perform(configured(), running, generation_, now_ms);
    changes = std::move(plan.changes);
    common.delay_ms = static_cast<std::int32_t>(plan.delay_ms);
  }
  std::map<std::string, shared_bytes> out;
  for (const auto& [id, url] : urls) {
    worker_part part = common;
    part.assigned = changes[id].assigned;
    part.revoked = changes[id].revoked;
    out[id] = encode(part);
  }
  co_return out;
}

void membership::take_part(worker_part part, assignment claimed, bool leads, std::int32_t generation) {
  is_joining_ = false;
  is_leader_ = leads;
  in_.configs.set_leader(leads, [this] { rejoin("the leader can't write the config topic"); });
  leader_url_ = part.leader_url;
  version_ = part.version;
  generation_ = generation;
  rejoin_timer_.reset();
  ++unfinished_parts_;
  running_.spawn(carry_out(std::move(part), std::move(claimed), generation, ++latest_change_));
}

void membership::lose_work() {
  // Other workers may run it by now. A part that is still being carried out must not start any of it.
  ++latest_change_;
  is_joining_ = true;
  in_.configs.set_leader(false);
  mine_ = {};
  in_.work.assign(mine_, generation_);
  publish();
}

rt::task<void> membership::prepare_to_join(promise<void> done) {
  is_joining_ = true;
  while (unfinished_parts_ > 0) co_await idle_.wait();
  // The eager protocol has no revocations: any task may start elsewhere as soon as the rebalance ends.
  if (version_ == 0) {
    is_busy_ = true;
    co_await stop_work(mine_);
    is_busy_ = false;
    idle_.notify_all();
  }
  publish();
  done.set({});
}

rt::task<void> membership::stop_work(assignment what) {
  if (is_empty(what)) co_return;
  co_await in_.work.give_up(what);
  mine_ = without(mine_, what);
}

rt::task<void> membership::carry_out(worker_part part, assignment claimed, std::int32_t generation,
                                     std::uint64_t change) {
  while (is_busy_) co_await idle_.wait();
  is_busy_ = true;
  // The leader sends the difference from the claim, so the result must start there for both to agree.
  assignment wanted = part.version == 0 ? assignment() : without(claimed, part.revoked);
  const bool gives_up = !is_empty(part.revoked);
  if (change == latest_change_) co_await stop_work(without(mine_, wanted));
  bool is_current = part.error == 0;
  if (is_current && change == latest_change_ && in_.configs.position() < part.config_offset) {
    const auto read =
        co_await in_.configs.catch_up(std::chrono::milliseconds(in_.config.integer("worker.sync.timeout.ms")));
    is_current = read.has_value();
  }
  if (is_current) add(wanted, part.assigned);
  has_part_ = true;
  if (change == latest_change_) {
    mine_ = std::move(wanted);
    in_.work.assign(mine_, generation);
  }
  publish();
  is_busy_ = false;
  --unfinished_parts_;
  idle_.notify_all();
  if (is_stopping_ || change != latest_change_) co_return;
  if (gives_up) {
    rejoin("what was taken away needs a new owner");
  } else if (!is_current) {
    rejoin("the configurations have been read");
  } else if (in_.configs.position() > part.config_offset) {
    // A connector that was added while the leader divided the work may have no worker yet.
    rejoin("the configurations have changed since");
  } else if (part.delay_ms > 0) {
    rejoin_timer_ = in_.home.post_at(in_.home.now() + std::chrono::milliseconds(part.delay_ms),
                                     [this] { rejoin("the wait for lost workers is over"); });
  }
}

}  // namespace moldau::connect
