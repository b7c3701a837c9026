#include "tests/sim/memory_store.hpp"

#include <chrono>
#include <utility>

#include "core/rt/completion.hpp"

namespace moldau::scenarios {

class memory_store::connection final : public tiering::async_store {
 public:
  connection(memory_store& store, rt::world& home) : store_(store), home_(home) {}

  rt::task<outcome> send(object_store::request what) override {
    if (is_closed_) co_return fail(errc::closed);
    const std::uint64_t id = ++last_id_;
    rt::completion<outcome> done;
    pending_->emplace(id, &done);
    // The process may have ended by then, and its world with it.
    store_.send(std::move(what), [&home = home_, id, alive = std::weak_ptr(pending_)](outcome got) {
      if (alive.expired()) return;
      home.post([id, alive, response = std::move(got)]() mutable {
        if (auto waiting = alive.expired() ? calls::node_type() : alive.lock()->extract(id)) {
          waiting.mapped()->set(std::move(response));
        }
      });
    });
    co_return co_await done;
  }

  void close() override {
    is_closed_ = true;
    for (const auto& [id, done] : std::exchange(*pending_, {})) done->set(fail(errc::closed));
  }

 private:
  using calls = std::map<std::uint64_t, rt::completion<outcome>*>;

  memory_store& store_;
  rt::world& home_;
  std::shared_ptr<calls> pending_ = std::make_shared<calls>();
  std::uint64_t last_id_ = 0;
  bool is_closed_ = false;
};

memory_store::memory_store(testing::sim::simulator& world) : world_(world), host_(world.add_host("store")) {}

std::unique_ptr<tiering::async_store> memory_store::connect(rt::world& from) {
  return std::make_unique<connection>(*this, from);
}

void memory_store::send(object_store::request what, std::function<void(outcome)> respond) {
  host_.spawn(
      [](memory_store& self, object_store::request asked, std::function<void(outcome)> reply) -> rt::task<void> {
        auto& random = self.world_.random();
        const bool is_lost = self.fault_ == fault::lost_responses && random.chance(0.1);
        if (is_lost) reply(fail(errc::timed_out, "the store's response is lost"));
        const std::uint64_t most_ms = is_lost || self.fault_ == fault::slow ? 2000 : 10;
        co_await self.host_.core().sleep_for(std::chrono::milliseconds(1 + random.below(most_ms)));
        const bool is_refused = self.fault_ == fault::down || (self.fault_ == fault::throttling && random.chance(0.5));
        outcome got = is_refused ? fail(errc::network_exception, "the store refuses the request") : self.apply(asked);
        if (!is_lost) reply(std::move(got));
      }(*this, std::move(what), std::move(respond)));
}

shared_bytes memory_store::damaged_if(fault cause, const shared_bytes& content) {
  if (fault_ != cause || content.empty() || !world_.random().chance(0.3)) return content;
  shared_bytes out = shared_bytes::copy_of(content);
  out.writable()[world_.random().below(out.size())] ^= std::byte{1};
  return out;
}

memory_store::outcome memory_store::apply(const object_store::request& what) {
  using object_store::operation;
  constexpr std::size_t keys_per_page = 50;
  object_store::response out;
  const auto upload = uploads_.find({what.key, what.token});
  switch (what.what) {
    case operation::put:
      ++writes_;
      objects_[what.key] = damaged_if(fault::damaged_writes, what.body);
      break;
    case operation::get: {
      if (what.is_urgent) urgent_reads_.push_back(what.size_bytes);
      const auto found = objects_.find(what.key);
      if (found == objects_.end()) return fail(errc::not_found, what.key + " doesn't exist");
      if (what.position + what.size_bytes > found->second.size())
        return fail(errc::io_error, what.key + " is too short");
      out.body = damaged_if(fault::damaged_reads,
                            what.size_bytes == 0 ? found->second : found->second.slice(what.position, what.size_bytes));
      if (what.receive) what.receive(0, std::exchange(out.body, {}));
      break;
    }
    case operation::remove:
      objects_.erase(what.key);
      break;
    case operation::list:
      for (auto at = objects_.lower_bound(std::max(what.key, what.token));
           at != objects_.end() && at->first.starts_with(what.key) && out.token.empty(); ++at) {
        if (out.entries.size() == keys_per_page) {
          out.token = at->first;
        } else {
          out.entries.push_back({at->first});
        }
      }
      break;
    case operation::begin_upload:
      out.token = std::to_string(++writes_);
      uploads_[{what.key, out.token}];
      break;
    case operation::upload_part:
      if (upload == uploads_.end() || upload->second.size() != what.position) return fail(errc::not_found);
      upload->second += as_text(damaged_if(fault::damaged_writes, what.body));
      break;
    case operation::complete_upload:
      if (upload == uploads_.end()) return fail(errc::not_found);
      objects_[what.key] = shared_bytes::copy_of(as_bytes(upload->second));
      uploads_.erase(upload);
      break;
    case operation::abort_upload:
      if (upload != uploads_.end()) uploads_.erase(upload);
      break;
    case operation::list_uploads:
      for (const auto& [id, content] : uploads_) {
        if (id.first.starts_with(what.key)) out.entries.push_back({id.first, id.second});
      }
      break;
  }
  return out;
}

}  // namespace moldau::scenarios
