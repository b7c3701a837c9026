#include "mongodb/sink/topic_claims.hpp"

#include "mongodb/bson/bson.hpp"

namespace moldau::connectors::mongodb {

result<std::string> claim_topic_name(connection& server, const collection_id& target, const std::string& topic,
                                     const std::string& topic_id) {
  constexpr const char* claims = "moldau_connect_topics";
  const std::string name = target.collection + "#" + topic;
  // libmongoc would give a findAndModify a txnNumber of its own, which collides with those of the task's writes.
  bson_builder claim;
  claim.add_text("update", claims).open("updates", bson_type::array).open("").add_flag("upsert", true);
  claim.open("q").add_text("_id", name).close();
  claim.open("u").open("$setOnInsert").add_text("topic_id", topic_id);
  MOLDAU_TRY_ASSIGN(const std::string written, server.write(target.database, claim.finish()));

  bson_builder query;
  query.add_text("find", claims).add_flag("singleBatch", true).open("filter").add_text("_id", name);
  MOLDAU_TRY_ASSIGN(const std::string found, server.run(target.database, query.finish()));
  const bson_view owner = bson_view::of(found)["cursor"]["firstBatch"].front()["topic_id"];
  if (owner) return std::string(owner.text());
  const bson_view failure = bson_view::of(written)["writeErrors"].front();
  if (failure && !is_transient_code(failure["code"].integer())) return fatal(std::string(failure["errmsg"].text()));
  return connect::retriable("MongoDB hasn't stored the id of the topic " + topic + " yet");
}

}  // namespace moldau::connectors::mongodb
