#include "mongodb/sink/topic_claims.hpp"

#include "mongodb/bson/bson.hpp"

namespace moldau::connectors::mongodb {

result<std::string> claim_topic_name(connection& server, const collection_id& target, const std::string& topic,
                                     const std::string& topic_id) {
  bson_builder command;
  command.add_text("findAndModify", "moldau_connect_topics").add_flag("upsert", true).add_flag("new", true);
  command.open("query").add_text("_id", target.collection + "#" + topic).close();
  command.open("update").open("$setOnInsert").add_text("topic_id", topic_id);
  const auto reply = server.write(target.database, command.finish());
  // Another task may have been quicker.
  if (!reply && reply.error().message.ends_with("(code 11000)")) return connect::retriable(reply.error().message);
  MOLDAU_TRY(reply);
  return std::string(bson_view::of(*reply)["value"]["topic_id"].text());
}

}  // namespace moldau::connectors::mongodb
