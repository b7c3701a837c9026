#include "server/broker/wiring/metadata_service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "core/wire/record_batch.hpp"
#include "server/broker/wiring/read_log.hpp"

namespace moldau::broker {
namespace {

/// How much of the metadata log is read at once.
constexpr std::uint32_t load_read_bytes = 1U << 20U;

}  // namespace

metadata_service::metadata_service(rt::world& world, options chosen)
    : world_(world),
      options_(std::move(chosen)),
      logger_(world.log().named("metadata")),
      log_(world,
           [this] {
             metadata_log::options of_log = options_.log;
             of_log.on_cluster_id = [this](const std::string& id) { return options_.on_cluster_id(id); };
             of_log.on_news = [this] { news(); };
             of_log.on_lost_lead = [this] { on_lost_lead(); };
             of_log.on_failed = [this](const error& why) { on_failed(why); };
             return of_log;
           }()),
      last_snapshot_(world.now()) {}

metadata_service::~metadata_service() = default;

std::optional<rt::endpoint> metadata_service::leader_endpoint() const {
  const broker_id leader = quorum().leader();
  if (leader == no_broker || leader == options_.log.quorum.self.id) return std::nullopt;
  const std::vector<raft::endpoint>& at = quorum().leader_endpoints();
  if (at.empty()) return std::nullopt;
  return log_.address_of(at);
}

rt::task<result<void>> metadata_service::open() {
  co_return co_await log_.open();
}

rt::task<result<void>> metadata_service::start() {
  if (!snapshots().empty()) MOLDAU_CO_TRY(co_await load_snapshot());
  // What is on the disk of a quorum's only voter is committed: the image holds it before the controller takes over.
  // With others, part of it may never be.
  if (log_.is_alone()) {
    MOLDAU_CO_TRY(co_await load_until(loader_, log().log_end()));
  } else if (options_.on_stored) {
    metadata::loader ahead = loader_;
    // An error is reported if that part of the log is committed.
    static_cast<void>(co_await load_until(ahead, log().log_end()));
    if (const auto stored = ahead.publish()) co_await options_.on_stored(*stored->image);
  }
  co_await publish();
  running_.spawn(apply_loop());
  running_.spawn(poll_loop());
  starting_ = true;
  auto started = co_await log_.start();
  // The only voter leads at once, and what it finds wrong on the way there is told here.
  while (started && !failure_ && !leads() && quorum().voters().is_only_voter(options_.log.quorum.self)) {
    co_await news_.wait();
  }
  starting_ = false;
  if (started && failure_) started = std::unexpected<error>(*failure_);
  co_return started;
}

rt::task<result<void>> metadata_service::load_snapshot() {
  const raft::snapshot_id newest = *snapshots().rbegin();
  MOLDAU_CO_TRY_ASSIGN(const shared_bytes file, co_await log_.files().read_snapshot(newest));
  auto contents = loader_.load_snapshot(newest, file);
  if (!contents) {
    co_return fail(contents.error().code, fmt::format("{} can't be used ({}): restore it from a copy", path_of(newest),
                                                      contents.error().message));
  }
  co_return result<void>{};
}

rt::task<result<void>> metadata_service::load_until(metadata::loader& into, offset end) {
  for (offset at = std::max(into.next_offset(), log().log_start()); at < end;) {
    auto bytes = co_await read_log(log(), {.from = at, .max_bytes = load_read_bytes, .upper_bound = end});
    if (!bytes) co_return std::unexpected<error>(std::move(bytes).error());
    wire::batch_iterator batches(*bytes);
    const offset before = at;
    for (;;) {
      auto batch = batches.next();
      if (!batch) co_return std::unexpected<error>(std::move(batch).error());
      if (!*batch) break;
      if ((*batch)->last_offset() < at) continue;
      auto loaded = into.load_batch((*batch)->bytes());
      if (!loaded) {
        co_return fail(loaded.error().code, fmt::format("the metadata log can't be used from offset {} on: {}",
                                                        (*batch)->base_offset().value(), loaded.error().message));
      }
      at = (*batch)->next_offset();
    }
    if (at == before)
      co_return fail(errc::malformed, fmt::format("the metadata log ends too early, at offset {}", at.value()));
  }
  co_return result<void>{};
}

rt::task<void> metadata_service::publish() {
  if (auto update = loader_.publish()) co_await options_.on_update(*std::move(update));
  if (applied_.failed()) co_return;
  applied_.advance(loader_.next_offset());
  if (const auto lead = lead_) lead->advance(loader_.next_offset());
}

rt::task<result<void>> metadata_service::await_own_records() {
  // Another leader's records reach this offset as well: only this lead's own progress counts.
  const auto lead = lead_;
  MOLDAU_ASSERT(lead != nullptr);
  MOLDAU_CO_TRY(co_await lead->wait(quorum().end_offset()));
  co_return result<void>();
}

void metadata_service::news() {
  if (known_leader_ != quorum().leader() || known_epoch_ != quorum().epoch()) {
    known_leader_ = quorum().leader();
    known_epoch_ = quorum().epoch();
    options_.on_leader();
  }
  news_.notify_all();
  on_progress_.call_all();
}

void metadata_service::on_lost_lead() {
  if (lead_ == nullptr) return;
  const auto lead = std::exchange(lead_, nullptr);
  // Its state runs ahead of what will be committed. The next lead begins with another one.
  controller_->deactivate();
  lead->fail({.code = errc::not_controller, .message = "this node isn't the active controller any more"});
}

void metadata_service::on_failed(const error& why) {
  if (applied_.failed()) return;
  // Whoever waits answers a client with it.
  const error told{.code = errc::kafka_storage_error, .message = why.message};
  applied_.fail(told);
  if (const auto lead = lead_) lead->fail(told);
  failure_ = why;
  news_.notify_all();
  poll_event_.notify_all();
  if (!starting_) options_.on_failed(why);
}

rt::task<void> metadata_service::apply_loop() {
  const auto is_over = [this] { return stopping_ || applied_.failed(); };
  const auto newest_snapshot_end = [this] {
    return snapshots().empty() ? offset(0) : snapshots().rbegin()->end_offset;
  };
  while (!is_over()) {
    // A snapshot beyond the image has come from the leader. The log can't be read while that one replaces it.
    const offset snapshot_end = newest_snapshot_end();
    if (snapshot_end > loader_.next_offset() && log().log_start() <= loader_.next_offset()) {
      co_await news_.wait();
      continue;
    }
    // The quorum may know of more that is committed than is in the log yet, or of another end than the log still has.
    const offset committed = log().high_watermark();
    if (committed <= loader_.next_offset()) {
      if (auto done = co_await activate_if_due(); !done) on_failed(done.error());
      if (is_over()) co_return;
      if (log().high_watermark() <= loader_.next_offset()) co_await news_.wait();
      continue;
    }
    result<void> loaded;
    if (log().log_start() > loader_.next_offset()) loaded = co_await load_snapshot();
    if (loaded) loaded = co_await load_until(loader_, committed);
    if (!loaded) {
      // A snapshot from the leader has taken the log's place meanwhile.
      if (newest_snapshot_end() > std::max(snapshot_end, loader_.next_offset())) continue;
      if (!is_over()) on_failed(loaded.error());
      co_return;
    }
    co_await publish();
    if (is_over()) co_return;
    if (auto done = co_await snapshot_if_due(); !done) on_failed(done.error());
  }
}

rt::task<result<void>> metadata_service::activate_if_due() {
  const auto is_due = [this] {
    return !leads() && quorum().is_leader() && quorum().high_watermark() &&
           loader_.next_offset() == quorum().end_offset();
  };
  if (!is_due()) co_return result<void>{};
  MOLDAU_CO_TRY_ASSIGN(const auto bootstrap, co_await log_.files().read_bootstrap());
  if (!is_due() || stopping_) co_return result<void>{};
  metadata::controller_options chosen = options_.controller;
  chosen.cluster_id = log_.cluster_id();
  chosen.kraft_version = quorum().kraft_version();
  chosen.raise_kraft_version = [this](bool validate_only) -> result<offset> {
    MOLDAU_TRY(log_.raise_kraft_version(validate_only));
    return quorum().end_offset();
  };
  controller_ = std::make_unique<metadata::controller>(std::move(chosen));
  const auto first = controller_->activate(loader_.current(), quorum().epoch(), quorum().end_offset(), bootstrap,
                                           log_.now_ms(), loader_.in_transaction());
  lead_ = std::make_shared<storage::offset_gate>(loader_.next_offset());
  if (!first.records.empty()) MOLDAU_CO_TRY(log_.append(first.records));
  news_.notify_all();
  poll_event_.notify_all();
  on_active_.call_all();
  options_.on_leader();
  co_return result<void>{};
}

rt::task<void> metadata_service::poll_loop() {
  while (!stopping_ && !applied_.failed()) {
    if (!leads()) {
      co_await poll_event_.wait();
      continue;
    }
    const std::int64_t wait_ms = std::max<std::int64_t>(controller_->next_poll_ms() - log_.now_ms(), 1);
    poll_timer_ = world_.post_at(world_.now() + std::chrono::milliseconds(std::min<std::int64_t>(wait_ms, 1000)),
                                 [this] { poll_event_.notify_all(); });
    co_await poll_event_.wait();
    if (stopping_ || !leads() || log_.now_ms() < controller_->next_poll_ms()) continue;
    controller_->skip_to(quorum().end_offset());
    const auto out = controller_->poll(log_.now_ms());
    // An error is told by `on_failed`.
    if (!out.records.empty()) static_cast<void>(log_.append(out.records));
  }
}

rt::task<result<void>> metadata_service::snapshot_if_due() {
  const auto since = std::chrono::duration_cast<std::chrono::milliseconds>(world_.now() - last_snapshot_).count();
  if (loader_.current() == nullptr || !options_.snapshots.due(loader_.bytes_since_snapshot(), since)) {
    co_return result<void>{};
  }
  last_snapshot_ = world_.now();
  loader_.snapshot_taken();
  // Encoding a large image takes long enough to hold the core up; the image never changes.
  const auto image = loader_.current();
  // Later changes of the voters may still be truncated.
  const raft::control_state control = quorum().control_at(image->provenance.last_offset + 1);
  auto made = co_await world_.offload(
      [&, now_ms = world_.wall_ms()] { return metadata::make_snapshot(*image, control, now_ms); });
  const raft::snapshot_id id = made.id;
  MOLDAU_CO_TRY(co_await log_.files().write_snapshot(id, std::move(made.file)));
  logger_.info("wrote the metadata snapshot {}", raft::snapshot_file_name(id));
  MOLDAU_CO_TRY_ASSIGN(const auto oldest_left,
                       co_await log_.files().remove_old_snapshots(log().size_bytes(), options_.kept));
  // The log below the oldest snapshot that is left is never read again.
  if (!oldest_left || oldest_left->end_offset <= log().log_start()) co_return result<void>{};
  // That snapshot has just come from the leader, and is about to replace the whole log.
  if (oldest_left->end_offset > std::min(log().high_watermark(), log().log_end())) co_return result<void>{};
  co_return co_await log().delete_records(oldest_left->end_offset);
}

rt::task<void> metadata_service::stop(bool clean) {
  stopping_ = true;
  news_.notify_all();
  poll_event_.notify_all();
  const error ended{.code = errc::closed, .message = "this node is stopping"};
  if (!applied_.failed()) applied_.fail(ended);
  if (const auto lead = std::exchange(lead_, nullptr)) lead->fail(ended);
  co_await running_.drained();
  co_await log_.stop(clean);
}

}  // namespace moldau::broker
