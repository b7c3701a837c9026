#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "common/text/csv_reader.hpp"
#include "core/values/java_text.hpp"

namespace moldau::connectors {
namespace {

using namespace std::string_literals;
using remainder = line_splitter::remainder;
using testing::HasSubstr;

/// The rows as "{a=1,b=2}", with problems in brackets, or the message that refuses the file.
std::string read_csv(std::string_view bytes, const connect::properties& given = {}, const char* encoding = "UTF-8") {
  const csv_options options = csv_options::read(connect::settings(csv_options::definition(), given));
  line_splitter lines = line_splitter::open(encoding, 1024).value();
  const auto layout = find_csv_layout(options, lines, bytes, remainder::finish);
  if (!layout) return layout.error().message;
  if (!*layout) return "";
  const csv_reader reader(options, **layout);
  std::string out;
  for (std::size_t at = reader.layout().data_offset;
       const auto row = reader.next(lines, bytes, at, remainder::finish);) {
    at += row->size_bytes;
    if (!row->problem.empty()) out += "[" + row->problem + "]";
    if (row->value.is_null()) continue;
    std::string text;
    values::append_java_text(text, row->value);
    out += text.substr(std::string_view("Struct").size());
  }
  return out;
}

TEST(Csv, FilesAsSpreadsheetsSaveThemGiveTheSameRows) {
  for (const std::string& file : {
           "id,name\n1,Ada\n2,Bob\n"s,
           "id,name\r\n1,Ada\r\n2,Bob"s,
           "id,name\r1,Ada\r2,Bob\r"s,
           "id,name\r\r\n1,Ada\r\r\n2,Bob\r\r\n"s,
           "\xef\xbb\xbfid;name\r\n1;Ada\r\n2;Bob\r\n"s,
           "sep=:\nid:name\n1:Ada\n2:Bob\n"s,
           "id\tname\n1\tAda\n2\tBob\n\x1a"s,
           "id|name\n1|Ada\n2|Bob\n"s,
           "\"id\";\"name\"\n\"1\";\"Ada\"\n\"\";\"\"\n\"2\"; \"Bob\" \n"s,
           "\n\n id , name\n1,Ada\n\n,\n2,Bob\n\n\n"s,
           "id,name,,\n1,Ada,,\n2,Bob,,\n,,,\n"s,
           "id,name\n1,Ada,\n2,Bob,\n"s,
           "Customers\nExported 2024-01-31\n\nid,name\n1,Ada\n2,Bob\n"s,
           "Customers, all\n\nid;name\n1;Ada\n2;Bob\n"s,
           "Customers;\n;\nid;name\n1;Ada\n2;Bob\n"s,
           "Customers\nid,name\n1,Ada\n2,Bob\n"s,
           "id, name\n1, Ada\n2, \"Bob\"\n"s,
           "Customers,,\nid,name,\n1,Ada,\n2,Bob,\n"s,
           "\xff\xfei\0d\0\t\0n\0a\0m\0e\0\r\0\n\0"
           "1\0\t\0A\0d\0a\0\r\0\n\0"
           "2\0\t\0B\0o\0b\0"s,
       }) {
    EXPECT_EQ(read_csv(file), "{id=1,name=Ada}{id=2,name=Bob}") << file;
  }
}

TEST(Csv, AmountsAndHeadersAsPeopleWriteThemGiveTheSameRows) {
  for (const char* const file : {
           "id,name,amount,day\n1,Anna,12.50,x\n3,Cyril,\"1,300.00\",y\n",
           "id;name;amount;day\n1;Anna;12,50;x\n3;Cyril;1.300,00;y\n",
           "id,name,amount,day\n1,Anna,\"12,50\",x\n3,Cyril,\"1.300,00\",y\n",
           "id;name;amount;day\n1;Anna;12,50;x\n3;Cyril;1\u00a0300,00;y\n",
           "id,name,amount,day\n1, Anna, 12.50, x\n3, Cyril, 1300.00, y\n",
           "Customer,,Order,\nid,name,amount,day\n1,Anna,12.50,x\n3,Cyril,1300.00,y\n",
       }) {
    EXPECT_EQ(read_csv(file), "{id=1,name=Anna,amount=12.50,day=x}{id=3,name=Cyril,amount=1300.00,day=y}") << file;
  }
}

TEST(Csv, NumbersWithTwoReadingsStayAsTheyAre) {
  EXPECT_EQ(read_csv("a;b;c\n1,300;1.300;1,5\n950;7;2.5\n"), "{a=1,300,b=1.300,c=1,5}{a=950,b=7,c=2.5}");
  EXPECT_EQ(read_csv("tags,host\n\"1,2\",10.200.100.100\n\"3,4\",10.100.100.100\n"),
            "{tags=1,2,host=10.200.100.100}{tags=3,4,host=10.100.100.100}");
  EXPECT_EQ(read_csv("a;b\n1,300;1.300\n0.5;0,5\n"), "{a=1300,b=1300}{a=0.5,b=0.5}");
  EXPECT_EQ(read_csv("a;b\nx;1,50\n", {{"csv.numbers", "keep"}}), "{a=x,b=1,50}");
}

TEST(Csv, ARowOfTotalsIsNoSilentRecord) {
  EXPECT_EQ(read_csv("id,n\n1,2\nTotal,2\n"), "{id=1,n=2}[the row (Total,2) holds totals (see csv.totals)]");
  const std::string doubtful = "name,n\nShell,2\nTotal,2\n";
  EXPECT_THAT(read_csv(doubtful), HasSubstr("(Total,2) may hold totals"));
  EXPECT_EQ(read_csv(doubtful, {{"csv.totals", "skip"}}), "{name=Shell,n=2}");
  EXPECT_EQ(read_csv(doubtful, {{"csv.totals", "keep"}}), "{name=Shell,n=2}{name=Total,n=2}");
  EXPECT_EQ(read_csv(doubtful + "BP,1\n"), "{name=Shell,n=2}{name=Total,n=2}{name=BP,n=1}");
  EXPECT_EQ(read_csv("metric,n\nsum,1\nsum,2\n"), "{metric=sum,n=1}{metric=sum,n=2}");
}

TEST(Csv, CellsArriveUnchanged) {
  EXPECT_EQ(read_csv("a;b\n\"x;\"\"y\"\"\r\n\nz\";1,50\n 007 ;5\" disk\n;C:\\new\n"),
            "{a=x;\"y\"\r\n\nz,b=1,50}{a= 007 ,b=5\" disk}{a=,b=C:\\new}");
  EXPECT_EQ(read_csv("name\nAda\n\"\"\n\"Doe, Jane\"\n"), "{name=Ada}{name=}{name=Doe, Jane}");
  EXPECT_EQ(read_csv("a;b\n\x80;\xe4\n", {}, "windows-1252"), "{a=€,b=ä}");
  EXPECT_EQ(read_csv(",a,b\n0,x,y\n"), "{column_1=0,a=x,b=y}");
  EXPECT_EQ(read_csv("id,name\n"), "");
}

TEST(Csv, AnAmbiguousFileIsRefusedWithTheSettingThatDecides) {
  const std::string amounts = "amount\n1,5\n2,5\n";
  EXPECT_THAT(read_csv(amounts), HasSubstr("If it has one column, set csv.delimiter"));
  EXPECT_EQ(read_csv(amounts, {{"csv.delimiter", ";"}}), "{amount=1.5}{amount=2.5}");

  const std::string titled = "Customers\nid,name\nA,Ada\n";
  EXPECT_THAT(read_csv(titled), HasSubstr("set csv.skip.lines=1"));
  EXPECT_EQ(read_csv(titled, {{"csv.skip.lines", "1"}}), "{id=A,name=Ada}");

  const std::string described = "Account,Main\n\nid,name\n1,Ada\n";
  EXPECT_THAT(read_csv(described), HasSubstr("Set csv.skip.lines to 0 or 2"));
  EXPECT_EQ(read_csv(described, {{"csv.skip.lines", "2"}}), "{id=1,name=Ada}");

  EXPECT_THAT(read_csv("name,,\nAda,,\nBob,Smith,London\nCy,Doe,Paris\n"), HasSubstr("set csv.skip.lines=2"));
  EXPECT_THAT(read_csv("Account;Main\nPeriod;May\n\nday;text;amount\n1;tea;2\n"), HasSubstr("set csv.skip.lines=3"));

  const std::string prices = "item;price, EUR\ntea;1,50\n";
  EXPECT_THAT(read_csv(prices), HasSubstr("both ',' and ';' could be the delimiter"));
  EXPECT_EQ(read_csv(prices + "milk;2\n"), "{item=tea,price, EUR=1.50}{item=milk,price, EUR=2}");

  const std::string bare = "1,Ada\n2,Bob\n";
  EXPECT_THAT(read_csv(bare), HasSubstr("line 1 (1,Ada) looks like data"));
  EXPECT_EQ(read_csv(bare, {{"csv.header", "true"}}), "{1=2,Ada=Bob}");
  EXPECT_EQ(read_csv(bare, {{"csv.header", "false"}, {"csv.columns", "id,name"}}), "{id=1,name=Ada}{id=2,name=Bob}");
  EXPECT_THAT(read_csv(bare, {{"csv.header", "false"}, {"csv.columns", "id"}, {"csv.delimiter", ","}}),
              HasSubstr("csv.columns has 1 names"));

  EXPECT_THAT(read_csv("a,a\nx,y\n"), HasSubstr("names two columns \"a\""));
  EXPECT_EQ(read_csv("a,a\nx,y\n", {{"csv.columns", "a,b"}}), "{a=x,b=y}");
}

TEST(Csv, OtherFormatsAreNamed) {
  EXPECT_THAT(read_csv("PK\x03\x04\x14\0\n"s), HasSubstr("Save the sheet as CSV"));
  EXPECT_THAT(read_csv("a\0,\0b\0\n\0"s), HasSubstr("encoding=UTF-16LE"));
  EXPECT_THAT(read_csv("Stra\xdf"
                       "e,Ort\nx,y\n"),
              HasSubstr("windows-1252"));
}

TEST(Csv, ABadRowIsReportedAndTheNextOneIsRead) {
  const auto after = [](const std::string& row) { return read_csv("a,b\n1,2\n" + row + "\n3,4\n"); };
  EXPECT_THAT(after("x"), testing::MatchesRegex(R"(\{a=1,b=2\}\[the row \(x\) has 1 cell, .*\]\{a=3,b=4\})"));
  EXPECT_THAT(after("x,y,z"), HasSubstr("has 3 cells, but the file has 2 columns"));
  EXPECT_THAT(after("x,\"y"), HasSubstr("has a quote that isn't closed]{a=3,b=4}"));
  EXPECT_THAT(after("x,\"y\"z"), HasSubstr("has text after a closing quote"));
  EXPECT_THAT(after("a,b"), HasSubstr("repeats the header]{a=3,b=4}"));
  EXPECT_THAT(after("x,\"" + std::string(2000, '\n') + "\""), HasSubstr("is longer than 1024 bytes"));
}

TEST(Csv, SettingsChangeQuotesNullsAndSpaces) {
  EXPECT_EQ(read_csv("a,b\n\"x\\\"y\",p\\,q\\\nr\\n\n", {{"csv.escape", "\\"}}), "{a=x\"y,b=p,q\nr\\n}");
  EXPECT_EQ(read_csv("a\tb\n\"x\ty\n", {{"csv.quote", "none"}}), "{a=\"x,b=y}");
  EXPECT_EQ(read_csv("a,b,c\n,\"\",x\n", {{"csv.null", "empty"}}), "{b=,c=x}");
  EXPECT_EQ(read_csv("a, b\n x , \" y \"\n", {{"csv.trim", "true"}}), "{a=x,b= y }");
}

TEST(Csv, RandomCellsSurviveAnyArrivalOfTheBytes) {
  const std::vector<std::string> pieces = {"x", "ä", " ", ",", ";", "\t", "\"", "\n", "\r\n", "\r", "\\"};
  for (unsigned seed = 1; seed <= 300; ++seed) {
    std::mt19937 random(seed);
    const char delimiter = ",;\t"[seed % 3];
    const std::string ending = seed % 2 == 0 ? "\n" : "\r\n";
    std::string file = "id"s + delimiter + "text" + ending;
    std::vector<std::string> written(10);
    for (std::string& cell : written) {
      for (auto count = random() % 6; count > 0; --count) cell += pieces[random() % pieces.size()];
      file += "1"s + delimiter + "\"";
      for (const char letter : cell) file.append(letter == '"' ? 2 : 1, letter);
      file += "\"" + ending;
    }

    line_splitter lines = line_splitter::open("UTF-8").value();
    std::vector<std::string> read;
    std::size_t at = 0;
    for (std::size_t size = 0; size < file.size();) {
      size += 1 + random() % 8;
      const std::string_view arrived = std::string_view(file).substr(0, size);
      // As after a restart, the layout is found anew each time.
      const auto layout = find_csv_layout({}, lines, arrived, remainder::wait);
      ASSERT_TRUE(layout) << "seed " << seed << ": " << layout.error().message;
      if (!*layout) continue;
      const csv_reader reader({}, **layout);
      at = std::max(at, reader.layout().data_offset);
      while (const auto row = reader.next(lines, arrived, at, remainder::wait)) {
        ASSERT_EQ(row->problem, "") << "seed " << seed;
        at += row->size_bytes;
        read.emplace_back(row->value["text"].text());
      }
    }
    ASSERT_EQ(read, written) << "seed " << seed;
  }
}

}  // namespace
}  // namespace moldau::connectors
