#include "quickstarts.hpp"

#include <initializer_list>
#include <string_view>
#include <utility>

namespace moldau::connectors::datagen {
namespace {

using text = std::string_view;
using field_list = std::initializer_list<std::pair<text, std::string>>;

/// Replaces each % of `form` with the next argument.
std::string fill(text form, std::initializer_list<text> arguments) {
  std::string out;
  const text* next = arguments.begin();
  for (const char letter : form) out += letter == '%' ? *next++ : text(&letter, 1);
  return out;
}

std::string annotated(text type, text annotations, text attributes = "") {
  return fill(R"({"type":"%",%"arg.properties":{%}})", {type, attributes, annotations});
}

std::string matching(text regex) {
  return annotated("string", fill(R"("regex":"%")", {regex}));
}

std::string ranging(text type, text least, text end, text attributes = "") {
  return annotated(type, fill(R"("range":{"min":%,"max":%})", {least, end}), attributes);
}

std::string counting(text type, text start, text step = "1", text attributes = "") {
  return annotated(type, fill(R"("iteration":{"start":%,"step":%})", {start, step}), attributes);
}

std::string cycling(text type, text start, text restart, text more = "") {
  return annotated(type, fill(R"("iteration":{"start":%,"restart":%}%)", {start, restart, more}));
}

std::string record_of(text name, field_list fields, text more = "") {
  std::string list;
  for (const auto& [field, type] : fields)
    list += fill(R"(%{"name":"%","type":%})", {list.empty() ? "" : ",", field, type});
  return fill(R"({"type":"record","name":"%","fields":[%]%})", {name, list, more});
}

constexpr text timestamp_type = R"("logicalType":"timestamp-millis",)";
constexpr text address_regex = "(192[.]0[.]2|198[.]51[.]100|203[.]0[.]113)[.][1-9][0-9]?";
constexpr text city_regex = "Prague|Lisbon|Oslo|Nairobi|Osaka|Lima";

/// Milliseconds in 2024.
std::string recent_time() {
  return ranging("long", "1704067200000", "1735689600000");
}

void add_web_schemas(std::vector<quickstart>& to) {
  const std::string user = matching("User_[1-9]");
  const std::string region = matching("Region_[1-9]");
  const std::string gender = matching("FEMALE|MALE|OTHER");
  to.push_back(
      {"users", "userid",
       record_of("ksql.users",
                 {{"registertime", recent_time()}, {"userid", user}, {"regionid", region}, {"gender", gender}})});
  const std::string interests = annotated(
      "array", R"("options":[["Music","Travel"],["News","Cooking"],["Sport","Books"]])", R"("items":"string",)");
  const std::string contacts =
      annotated("map",
                R"("options":[{"phone":"2025550101","city":"Washington","state":"DC","zipcode":"20001"},
                              {"phone":"3125550102","city":"Chicago","state":"IL","zipcode":"60601"}])",
                R"("values":"string",)");
  to.push_back({"users_", "userid",
                record_of("ksql.users", {{"registertime", recent_time()},
                                         {"userid", user},
                                         {"regionid", region},
                                         {"gender", gender},
                                         {"interests", interests},
                                         {"contactinfo", contacts}})});
  to.push_back({"pageviews", "viewtime",
                record_of("ksql.pageviews", {{"viewtime", counting("long", "1", "10")},
                                             {"userid", user},
                                             {"pageid", matching("Page_[1-9][0-9]")}})});
  to.push_back(
      {"ratings", "rating_id",
       record_of("ksql.ratings", {{"rating_id", counting("long", "1")},
                                  {"user_id", ranging("int", "1", "21")},
                                  {"stars", ranging("int", "1", "6")},
                                  {"route_id", ranging("int", "1", "10000")},
                                  {"rating_time", counting("long", "1", "12")},
                                  {"channel", matching("web|android|iOS|iOS-test")},
                                  {"message", matching("(late|quick|smooth|noisy) (flight|boarding|service)")}})});
  to.push_back({"clickstream", "ip",
                record_of("clickstream.events", {{"ip", matching(address_regex)},
                                                 {"userid", ranging("int", "1", "41")},
                                                 {"remote_user", matching("-")},
                                                 {"time", counting("string", "1", "10")},
                                                 {"_time", counting("long", "1", "10")},
                                                 {"request", matching("GET /(index|cart|help)[.]html HTTP/1[.]1")},
                                                 {"status", matching("200|200|200|302|404|500")},
                                                 {"bytes", matching("[1-9][0-9]{2,4}")},
                                                 {"referrer", matching("-|https://example[.]com/")},
                                                 {"agent", matching("Firefox|Chrome|Safari|curl")}})});
  to.push_back(
      {"clickstream_codes", "code",
       record_of("clickstream.codes", {{"code", R"("int")"}, {"definition", R"("string")"}},
                 R"(,"arg.properties":{"options":[{"code":200,"definition":"OK"},{"code":302,"definition":"Found"},
                             {"code":404,"definition":"Not Found"},{"code":500,"definition":"Internal Server Error"}]})")});
  to.push_back({"clickstream_users", "user_id",
                record_of("clickstream.users", {{"user_id", counting("int", "1")},
                                                {"username", matching("user[1-9][0-9]{2}")},
                                                {"registered_at", recent_time()},
                                                {"first_name", matching("First_[A-Z]")},
                                                {"last_name", matching("Last_[A-Z]")},
                                                {"city", matching(city_regex)},
                                                {"level", matching("Silver|Gold|Platinum")}})});
}

void add_trade_schemas(std::vector<quickstart>& to) {
  const std::string user = matching("User_[1-9]");
  const std::string address = record_of("address", {{"city", matching("City_[1-9][0-9]?")},
                                                    {"state", matching("State_[1-9][0-9]?")},
                                                    {"zipcode", ranging("long", "10000", "100000")}});
  to.push_back({"orders", "orderid",
                record_of("ksql.orders", {{"ordertime", recent_time()},
                                          {"orderid", counting("int", "0")},
                                          {"itemid", matching("Item_[1-9][0-9]{0,2}")},
                                          {"orderunits", ranging("double", "0.1", "10")},
                                          {"address", address}})});
  to.push_back({"stock_trades", "symbol",
                record_of("ksql.StockTrade", {{"side", matching("BUY|SELL")},
                                              {"quantity", ranging("int", "1", "5000")},
                                              {"symbol", matching("Z(AAA|BBB|CCC|DDD|EEE)")},
                                              {"price", ranging("int", "5", "1000")},
                                              {"account", matching("ACC00[1-3]")},
                                              {"userid", user}})});
  const std::string serial = counting("long", "0");
  to.push_back({"inventory", "id",
                record_of("ksql.inventory",
                          {{"id", serial}, {"quantity", ranging("long", "0", "500")}, {"productid", serial}})});
  to.push_back(
      {"product", "id",
       record_of("ksql.product", {{"id", serial},
                                  {"name", annotated("string", R"("iteration":{"start":0},"prefix":"Product_")")},
                                  {"description", matching("(small|large|light|sturdy) (box|lamp|chair)")},
                                  {"price", ranging("double", "1", "500")}})});
  const std::string price = ranging("bytes", "10", "50", R"("logicalType":"decimal","precision":4,"scale":2,)");
  to.push_back({"purchases", "id",
                record_of("datagen.example.purchase", {{"id", serial},
                                                       {"item_type", matching("hat|coat|socks|scarf|belt")},
                                                       {"quantity", ranging("long", "1", "10")},
                                                       {"price_per_unit", price}})});
  to.push_back({"transactions", "transaction_id",
                record_of("datagen.example.transactions", {{"transaction_id", counting("long", "1")},
                                                           {"card_id", ranging("long", "1", "25")},
                                                           {"user_id", user},
                                                           {"purchase_id", serial},
                                                           {"store_id", ranging("int", "1", "8")}})});
  to.push_back(
      {"stores", "store_id",
       record_of("datagen.example.stores", {{"store_id", cycling("int", "1", "8")},
                                            {"city", cycling("string", "1", "8", R"(,"prefix":"City_")")},
                                            {"state", cycling("string", "1", "8", R"(,"prefix":"State_")")}})});
  to.push_back(
      {"credit_cards", "card_id",
       record_of("datagen.example.users", {{"card_id", cycling("int", "1", "25")},
                                           {"card_number", cycling("long", "1000000000000001", "1000000000000025")},
                                           {"cvv", cycling("int", "101", "125")},
                                           {"expiration_date", matching("12/35")}})});
}

void add_shop_schemas(std::vector<quickstart>& to) {
  const std::string line = record_of("order_line",
                                     {{"product_id", R"("int")"},
                                      {"category", R"("string")"},
                                      {"quantity", R"("int")"},
                                      {"unit_price", R"("double")"},
                                      {"net_price", R"("double")"}},
                                     R"(,"arg.properties":{"options":[
                   {"product_id":1,"category":"pizza","quantity":2,"unit_price":11.5,"net_price":23.0},
                   {"product_id":2,"category":"pizza","quantity":1,"unit_price":14.0,"net_price":14.0},
                   {"product_id":3,"category":"salad","quantity":1,"unit_price":6.25,"net_price":6.25},
                   {"product_id":4,"category":"dessert","quantity":3,"unit_price":4.5,"net_price":13.5}]})");
  to.push_back(
      {"pizza_orders", "store_id",
       record_of("pizza_orders.pizza_orders", {{"store_id", ranging("int", "1", "10")},
                                               {"store_order_id", counting("int", "1000")},
                                               {"coupon_code", ranging("int", "1000", "2000")},
                                               {"date", ranging("int", "19723", "20089", R"("logicalType":"date",)")},
                                               {"status", matching("accepted")},
                                               {"order_lines", annotated("array", R"("length":{"min":1,"max":5})",
                                                                         fill(R"("items":%,)", {line}))}})});
  // Orders and clicks refer to the ids from 100 to 999, which the first 900 shoes and customers have.
  const std::string shoe = matching("shoe-[1-9][0-9]{2}");
  const std::string customer = matching("customer-[1-9][0-9]{2}");
  to.push_back(
      {"shoes", "id",
       record_of("shoes.shoe_product", {{"id", cycling("string", "100", "1000", R"(,"prefix":"shoe-")")},
                                        {"brand", matching("Brand_[A-H]")},
                                        {"name", matching("(Trail|Road|Court|City) [1-9]")},
                                        {"sale_price", ranging("int", "3000", "20000")},
                                        {"rating", annotated("double", R"("options":[2.5,3.0,3.5,4.0,4.5,5.0])")}})});
  to.push_back({"shoe_customers", "id",
                record_of("shoes.shoe_customers", {{"id", cycling("string", "100", "1000", R"(,"prefix":"customer-")")},
                                                   {"first_name", matching("First_[A-Z]")},
                                                   {"last_name", matching("Last_[A-Z]")},
                                                   {"email", matching("[a-z]{6}@example[.]com")},
                                                   {"phone", matching("202-555-01[0-9]{2}")},
                                                   {"street_address", matching("[1-9][0-9]? (Main|Mill|Park) Street")},
                                                   {"state", matching("Ohio|Oregon|Texas|Maine")},
                                                   {"zip_code", matching("[1-9][0-9]{4}")},
                                                   {"country", matching("United States")},
                                                   {"country_code", matching("US")}})});
  to.push_back({"shoe_orders", "order_id",
                record_of("shoes.shoe_orders", {{"order_id", counting("int", "1000")},
                                                {"product_id", shoe},
                                                {"customer_id", customer},
                                                {"ts", counting("long", "1704067200000", "100000", timestamp_type)}})});
  to.push_back(
      {"shoe_clickstream", "product_id",
       record_of("shoes.shoe_clickstream", {{"product_id", shoe},
                                            {"user_id", customer},
                                            {"view_time", ranging("int", "10", "120")},
                                            {"page_url", matching("https://example[.]com/product/[a-z]{5}")},
                                            {"ip", matching(address_regex)},
                                            {"ts", counting("long", "1704067200000", "10000", timestamp_type)}})});
}

}  // namespace

const std::vector<quickstart>& quickstarts() {
  static const std::vector<quickstart> all = [] {
    std::vector<quickstart> out;
    add_web_schemas(out);
    add_trade_schemas(out);
    add_shop_schemas(out);
    return out;
  }();
  return all;
}

}  // namespace moldau::connectors::datagen
