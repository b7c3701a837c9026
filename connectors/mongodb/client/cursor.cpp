#include "mongodb/client/cursor.hpp"

#include "common/assert.hpp"

namespace moldau::connectors::mongodb {

result<void> cursor::open(std::string_view command) {
  MOLDAU_TRY_ASSIGN(server_, connection_.select_server());
  MOLDAU_TRY(run(command, "firstBatch"));
  std::string_view name = reply()["cursor"]["ns"].text();
  database_ = take_until(name, '.');
  collection_ = name;
  return {};
}

result<void> cursor::fetch(std::int32_t batch_size, std::int64_t await_ms) {
  MOLDAU_CONNECTOR_ASSERT(is_batch_read() && !is_closed());
  // The server limits a batch only to 16 MB, and libmongoc holds it twice more while it arrives.
  constexpr std::size_t batch_bytes_wanted = 2U << 20U;
  if (read_count_ > 0) fitting_count_ = batch_bytes_wanted * std::exchange(read_count_, 0) / reply_.size() + 1;
  batch_size = static_cast<std::int32_t>(std::min(fitting_count_, static_cast<std::size_t>(batch_size)));
  bson_builder command;
  command.add_int64("getMore", id_).add_text("collection", collection_).add_int32("batchSize", batch_size);
  if (await_ms > 0) command.add_int64("maxTimeMS", await_ms);
  return run(command.finish(), "nextBatch");
}

result<void> cursor::run(std::string_view command, std::string_view batch_name) {
  at_ = {};
  // Free the old batch first: each may take 16 MB.
  std::string().swap(reply_);
  MOLDAU_TRY_ASSIGN(reply_, connection_.run(database_, command, server_));
  const bson_view found = reply()["cursor"];
  if (!found[batch_name].is_array() || !found["id"].is_integer()) return fatal("MongoDB's reply has no cursor");
  id_ = found["id"].integer();
  at_ = found[batch_name].begin();
  return {};
}

bson_view cursor::next() {
  const bson_view out = *at_;
  ++at_;
  if (out) ++read_count_;
  return out;
}

void cursor::close() {
  if (is_closed()) return;
  bson_builder command;
  command.add_text("killCursors", collection_).open("cursors", bson_type::array).add_int64("", std::exchange(id_, 0));
  // After a failure the server frees the cursor with its session.
  static_cast<void>(connection_.run(database_, command.finish(), server_));
}

result<std::vector<std::string>> list_collections(connection& through, const std::string& database) {
  bson_builder command;
  command.add_int32("listCollections", 1).add_flag("nameOnly", true).add_flag("authorizedCollections", true);
  cursor listing(through, database);
  MOLDAU_TRY(listing.open(command.finish()));
  std::vector<std::string> out;
  while (true) {
    while (const bson_view one = listing.next()) {
      const std::string_view name = one["name"].text();
      const std::string_view kind = one["type"].text();
      if (kind != "view" && kind != "timeseries" && !name.starts_with("system.")) out.emplace_back(name);
    }
    if (listing.is_closed()) return out;
    MOLDAU_TRY(listing.fetch(1000, 0));
  }
}

result<std::vector<std::string>> list_databases(connection& through) {
  MOLDAU_TRY_ASSIGN(const std::uint32_t server, through.select_server());
  const std::string command = bson_builder().add_int32("listDatabases", 1).add_flag("nameOnly", true).finish();
  MOLDAU_TRY_ASSIGN(const std::string reply, through.run("admin", command, server));
  std::vector<std::string> out;
  for (const bson_view& one : bson_view::of(reply)["databases"]) {
    const std::string_view name = one["name"].text();
    if (name != "admin" && name != "config" && name != "local") out.emplace_back(name);
  }
  return out;
}

}  // namespace moldau::connectors::mongodb
