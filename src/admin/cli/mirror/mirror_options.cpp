#include <algorithm>

#include "admin/cli/mirror/mirror.hpp"

namespace moldau::cli::mirroring {

namespace {

result<client::properties> properties_of(const context& in, const std::string& servers, const std::string& own_file,
                                         const std::vector<std::string>& own_properties) {
  MOLDAU_TRY_ASSIGN(auto out, properties_of_side(in, servers, own_file, own_properties));
  out.try_emplace("fetch.max.bytes", bytes_within(in.timeout_ms));
  return out;
}

client::properties for_source(client::properties out) {
  out.erase("group.id");
  return out;
}

client::properties for_producer(client::properties out, const context& in, const mirror_arguments& told) {
  if (told.codec) out["compression.type"] = *told.codec;
  out.try_emplace("batch.size", "262144");
  out.try_emplace("linger.ms", "20");
  // How large a record may be is the destination's to say, and how long it may be away the operator's patience.
  out.try_emplace("max.request.size", "104857600");
  out.try_emplace("buffer.memory", "134217728");
  out.try_emplace("delivery.timeout.ms", "600000");
  // Meanwhile a busy source fills the buffer, and `send` waits for room.
  out.try_emplace("max.block.ms", out["delivery.timeout.ms"]);
  // A request holds a batch of each partition. A line between two places takes long to carry those of some hundred, and
  // one that was given up on the way is sent again from its beginning.
  std::string& answer_ms = out["request.timeout.ms"];
  if (answer_ms == std::to_string(in.timeout_ms))
    answer_ms = std::to_string(std::max<std::int64_t>(in.timeout_ms, 120'000));
  return out;
}

}  // namespace

result<client::properties> properties_of_side(const context& in, const std::string& servers,
                                              const std::string& own_file,
                                              const std::vector<std::string>& own_properties) {
  // One cluster's file replaces the shared one, so that no password goes to the other cluster.
  context side = in;
  if (!own_file.empty()) {
    side.config_file = own_file;
    side.file_properties.reset();
  }
  // These decide whether the login comes from a JAAS file.
  for (const std::string& pair : own_properties) {
    if (pair.starts_with("sasl.") || pair.starts_with("security.protocol=")) side.properties.push_back(pair);
  }
  MOLDAU_TRY_ASSIGN(auto out, side.client_properties());
  // The shared file may be a pipe, which can be read only once.
  if (own_file.empty()) in.file_properties = side.file_properties;
  MOLDAU_TRY_ASSIGN(const auto own, parse_pairs(own_properties));
  for (const auto& [name, value] : own) out[name] = value;
  MOLDAU_TRY_ASSIGN(out, with_provided_values(std::move(out)));
  out["bootstrap.servers"] = servers;
  return out;
}

result<mirror_options> mirror_options::make(const context& in, const mirror_arguments& told) {
  MOLDAU_TRY_ASSIGN(const auto source, properties_of(in, told.source, told.source_config, told.source_properties));
  MOLDAU_TRY_ASSIGN(const auto destination,
                    properties_of(in, told.destination, told.destination_config, told.destination_properties));
  mirror_options out;
  options_reader reader;
  reader.read(for_source(source), out.source, {{"enable.auto.commit", "false"}, {"auto.offset.reset", "none"}});
  reader.read(destination, out.destination, {{"enable.auto.commit", "false"}, {"isolation.level", "read_uncommitted"}});
  reader.read(for_producer(destination, in, told), out.producer, {{"enable.idempotence", "true"}, {"acks", "all"}});
  MOLDAU_TRY(reader.finish());
  return out;
}

}  // namespace moldau::cli::mirroring
