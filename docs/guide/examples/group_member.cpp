#include <iostream>
#include <moldau/client/group_member.hpp>
#include <semaphore>

// [guide
using namespace moldau::client;

/// Divides six shards among all workers that there are.
class shard_worker final : public group_work {
 public:
  shard_worker(std::string name, std::counting_semaphore<>& rounds) : name_(std::move(name)), rounds_(rounds) {}

  /// What the group may divide the work by, and what the leader is to know of this member.
  std::vector<group_protocol> protocols() override {
    return {{.name = "shards", .metadata = moldau::shared_bytes::copy_of(moldau::as_bytes(name_))}};
  }
  /// Called at one member only, which the group has chosen to lead.
  moldau::async<std::map<std::string, moldau::shared_bytes>> lead(std::string,
                                                                  std::vector<group_peer> members) override {
    std::map<std::string, std::string> parts;
    for (std::size_t shard = 0; shard < 6; ++shard) {
      parts[members[shard % members.size()].id] += ' ' + std::to_string(shard);
    }
    std::map<std::string, moldau::shared_bytes> out;
    for (const auto& [id, shards] : parts) out[id] = moldau::shared_bytes::copy_of(moldau::as_bytes(shards));
    return out;
  }
  /// Called at every member in each round, on its I/O thread: nothing may block here.
  moldau::result<void> joined(const group_part& part) override {
    std::cout << name_ + " has" + std::string(moldau::as_text(part.bytes)) + '\n';
    rounds_.release();
    return {};
  }

 private:
  std::string name_;
  std::counting_semaphore<>& rounds_;
};

int main(int, char** arguments) {
  std::counting_semaphore<> rounds(0);
  const auto worker = [&](const char* name) {
    return group_member::make(
               {.client = {.bootstrap_servers = {arguments[1]}}, .group_id = "shards", .protocol_type = "worker"},
               std::make_shared<shard_worker>(name, rounds))
        .value();
  };
  auto first = worker("anna");
  first.join().get().value();  // The first round is over: all is anna's.
  auto second = worker("bert");
  second.join().get().value();  // Another one: they have three each.
  for (int i = 0; i < 3; ++i) rounds.acquire();
}
// guide]
