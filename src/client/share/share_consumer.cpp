#include "moldau/client/share_consumer.hpp"

#include "client/client_state.hpp"
#include "client/interceptors.hpp"
#include "client/share/share_consumer_impl.hpp"
#include "client/share/share_options.hpp"

namespace moldau::client {
namespace {

/// Runs `work(impl&)` on the client's thread. In a forked process nothing runs, and the next call fails.
template <typename Work>
void post_to(const std::shared_ptr<share_consumer::impl>& to, Work work) {
  if (to->home().is_copy()) return;
  to->home().world().post([to, work = std::move(work)]() mutable { work(*to); });
}

void post_acknowledgement(const std::shared_ptr<share_consumer::impl>& to, const share_record& record,
                          acknowledgement type) {
  post_to(to, [record, type](share_consumer::impl& self) { self.acknowledge(record, type); });
}

void handle_record(const std::shared_ptr<share_consumer::impl>& to, const share_record& record,
                   const share_handler& handler) {
  result<void> outcome;
  try {
    handler(record);
  } catch (...) {
    outcome = std::unexpected(caught_exception("the handler"));
  }
  post_to(to, [record, outcome](share_consumer::impl& self) { self.finish_handled(record, outcome); });
}

}  // namespace

result<share_consumer> share_consumer::make(share_consumer_options options) {
  MOLDAU_TRY(check(options));
  const std::shared_ptr<io_thread> thread = options.client.thread;
  auto body = make_client_state<impl>(thread, std::move(options));
  body->start();
  return share_consumer(std::move(body));
}

share_consumer::share_consumer(std::shared_ptr<impl> body) : impl_(std::move(body)) {}
share_consumer::share_consumer(share_consumer&&) noexcept = default;

share_consumer& share_consumer::operator=(share_consumer&& other) noexcept {
  std::swap(impl_, other.impl_);
  return *this;
}

share_consumer::~share_consumer() {
  if (!impl_) return;
  auto closed = close();
  // On the client's own thread, or in a simulation, the consumer ends by itself.
  if (!impl_->home().may_block()) return;
  static_cast<void>(closed.get());
  impl_->stop();
}

async<void> share_consumer::subscribe(std::vector<std::string> topics) {
  if (topics.empty()) return fail(errc::invalid_argument, "subscribe needs at least one topic");
  return impl_->home().start<void>([self = impl_, topics = std::move(topics)] { return self->subscribe(topics); });
}

async<void> share_consumer::unsubscribe() {
  return impl_->home().start<void>([self = impl_] { return self->subscribe({}); });
}

async<polled_share> share_consumer::poll(std::chrono::milliseconds timeout) {
  if (impl_->home().is_copy()) return fail(errc::closed, runtime::copy_refusal);
  auto done = impl_->home().make_promise<polled_share>();
  auto out = done.get_async();
  post_to(impl_, [done = std::move(done), timeout](impl& self) mutable { self.begin_poll(std::move(done), timeout); });
  return out;
}

void share_consumer::wakeup() {
  impl_->wakeup();
}

void share_consumer::accept(const share_record& record) {
  post_acknowledgement(impl_, record, acknowledgement::accept);
}

void share_consumer::release(const share_record& record) {
  post_acknowledgement(impl_, record, acknowledgement::release);
}

void share_consumer::reject(const share_record& record) {
  post_acknowledgement(impl_, record, acknowledgement::reject);
}

void share_consumer::renew(const share_record& record) {
  post_acknowledgement(impl_, record, acknowledgement::renew);
}

async<acknowledgement_results> share_consumer::commit() {
  return impl_->home().start<acknowledgement_results>(
      [self = impl_](call_token call) { return self->commit(std::move(call)); });
}

void share_consumer::process(const polled_share& polled, const share_handler& handler) {
  for (const share_record& record : polled.records) handle_record(impl_, record, handler);
}

result<void> share_consumer::run(const share_handler& handler) {
  if (!impl_->home().may_block()) {
    return fail(errc::invalid_argument, "run blocks its thread: here, use poll and process instead");
  }
  while (true) {
    MOLDAU_TRY_ASSIGN(const polled_share polled, poll(std::chrono::milliseconds::max()).get());
    if (polled.is_woken) break;
    for (const share_record& record : polled.records) {
      if (impl_->is_woken()) {
        post_to(impl_, [record](impl& self) { self.give_back(record); });
      } else {
        handle_record(impl_, record, handler);
      }
    }
  }
  MOLDAU_TRY_ASSIGN(const acknowledgement_results results, commit().get());
  for (const auto& [partition, outcome] : results) MOLDAU_TRY(outcome);
  return {};
}

async<client::statistics> share_consumer::statistics() {
  return impl_->home().start<client::statistics>([self = impl_] { return self->statistics(); });
}

async<void> share_consumer::close() {
  return impl_->home().start<void>([self = impl_] { return self->close(); });
}

}  // namespace moldau::client
