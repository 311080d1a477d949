#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "check/input/load.h"

namespace kvorum::check::jepsen_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

History loaded(std::string_view text) {
  auto history = load_text(text, "h");
  EXPECT_TRUE(history.has_value()) << history.error().detail;
  return history ? *history : History();
}

std::string error_of(std::string_view text) {
  const auto history = load_text(text, "h");
  return history ? "loaded" : history.error().detail;
}

std::vector<std::string> described(std::string_view text) {
  const auto history = loaded(text);
  std::vector<std::string> out;
  for (const auto& operation : history.operations) {
    out.push_back(describe(history, operation));
  }
  return out;
}

// --- EDN -----------------------------------------------------------------------------------------

TEST(LoadEdn, EventsBecomeOperations) {
  const char* events =
      "{:process 0, :type :invoke, :f :write, :value 3, :time 1000000}\n"
      "{:process 1 :type :invoke :f :read :value nil :time 2000000, :index 1}\n"
      "{:process 0, :type :ok, :f :write, :value 3, :time 3000000}\n"
      "{:process 1, :type :ok, :f :read, :value 3, :time 4000000}\n"
      "{:process 0, :type :invoke, :f :cas, :value [3 4], :time 5000000}\n"
      "{:process 0, :type :fail, :f :cas, :value [3 4], :time 6000000}\n"
      "{:process 0, :type :invoke, :f :cas, :value [nil 4], :time 7000000}\n"
      "{:process 0, :type :info, :f :cas, :value :timed-out, :time 8000000, :error \"x\"}\n"
      "{:process 5, :type :invoke, :f :read, :value nil, :time 9000000}\n"
      "{:process 5, :type :fail, :f :read, :value nil, :time 9500000}\n"
      "{:process 1, :type :invoke, :f :write, :value nil, :time 9600000}\n";
  const auto wanted = ElementsAre("client 0 put register = 3 [1 ms, 3 ms]",
                                  "client 1 get register = 3 [2 ms, 4 ms]",
                                  "client 0 cas register 3 to 4 [5 ms, 6 ms] never ran",
                                  "client 0 cas register absent to 4 [7 ms, ?] outcome unknown",
                                  "client 5 get register = absent [9 ms, 9.500 ms] never ran",
                                  "client 1 delete register [9.600 ms, ?] outcome unknown");
  EXPECT_THAT(described(events), wanted);
  EXPECT_THAT(described("[" + std::string(events) + "]"), wanted);
  EXPECT_THAT(described("; a comment\n(" + std::string(events) + ")\n"), wanted);
  const auto history = loaded(events);
  EXPECT_EQ(history.operations[1].line, 2u);
  EXPECT_FALSE(history.operations[2].observes());
}

TEST(LoadEdn, WithoutTimesTheOrderIsTheTime) {
  EXPECT_THAT(described("{:process 0, :type :invoke, :f :write, :value 1}\n"
                        "{:process 1, :type :invoke, :f :read}\n"
                        "{:process 0, :type :ok, :f :write, :value 1, :time 5}\n"
                        "{:process 1, :type :ok, :f :read, :value 1, :time -1}\n"),
              ElementsAre("client 0 put register = 1 [event 1, event 3]",
                          "client 1 get register = 1 [event 2, event 4]"));
}

TEST(LoadEdn, RealFilesHaveOddities) {
  EXPECT_THAT(
      described(
          "#jepsen.history.Op{:process :nemesis, :type :info, :f :start, :value \"cut (]\"}\n"
          "{:process nil, :type :info}\n"
          "#jepsen.history.Op {:process 0N, :type :invoke #_ #_ :gone :gone, :f :write\n"
          "  :value \"a\\n\\\"\\u00e9\", :error #{1 2}, :at #inst \"2015\", :c [\\a \\] nil]}\n"
          "{:process 0, :type :ok, :f :write, :value +7} ; the end"),
      ElementsAre("client 0 put register = \"a\\n\\\"\xc3\xa9\" [event 1, event 2]"));
}

TEST(LoadEdn, ClientsMayHaveNamesAndOnlyTheNemesisIsPassedOver) {
  const auto history = loaded(
      "{:process :nemesis, :type :info, :f :start}\n"
      "{:process \"c0\", :type :invoke, :f :write, :value 1}\n"
      "{:process \"nemesis\", :type :info, :f :stop}\n"
      "{:process :c1, :type :invoke, :f :read}\n"
      "{:process \"c0\", :type :ok, :f :write, :value 1}\n"
      "{:process :c1, :type :ok, :f :read, :value 1}\n");
  EXPECT_THAT(history.clients, ElementsAre("c0", "c1"));
  EXPECT_EQ(history.operations[1].end_ns, 4);
  EXPECT_EQ(history.passed_over, 2u);
  EXPECT_EQ(error_of("{:process [1], :type :invoke, :f :read}"),
            "h:1: a process is a number or a name, not [1]");
}

TEST(LoadEdn, AMapIsNoValue) {
  EXPECT_EQ(error_of("{:type :invoke, :f :read, :process 0}\n"
                     "{:type :ok, :f :read, :process 0, :value {0 10, 1 10}}"),
            "h:2: a map is not a valid register value: \"{0 10 1 10}\"");
  EXPECT_EQ(error_of(R"({"type":"invoke","f":"write","process":0,"value":{"a":1}})"),
            "h:1: a map is not a valid register value: \"{\\\"a\\\" 1}\"");
}

TEST(LoadEdn, IndependentKeysAreTuples) {
  EXPECT_THAT(described("[{:process 0, :type :invoke, :f :read, :value [7 nil]}\n"
                        "{:process 0, :type :ok, :f :read, :value [7 3]}\n"
                        "{:process 0, :type :invoke, :f :cas, :value [\"k\" [1 2]]}\n"
                        "{:process 0, :type :ok, :f :cas, :value [\"k\" [1 2]]}\n"
                        "{:process 0, :type :invoke, :f :write, :value #t [:k 2]}]"),
              ElementsAre("client 0 get 7 = 3 [event 1, event 2]",
                          "client 0 cas k 1 to 2 [event 3, event 4]",
                          "client 0 put :k = 2 [event 5, ?] outcome unknown"));
}

TEST(LoadEdn, KeysBesideTheValueBeginEmpty) {
  const auto history = loaded(
      "{:process 0, :type :invoke, :f :get, :key \"5\", :value nil}\n"
      "{:process 0, :type :ok, :f :get, :key \"5\", :value \"\"}\n"
      "{:process 0, :type :invoke, :f :append, :key \"5\", :value \"x 0 1 y\"}\n"
      "{:process 0, :type :ok, :f :append, :key \"5\", :value \"x 0 1 y\"}\n");
  const auto key = history.texts.find("5");
  EXPECT_EQ(history.operations[0].value, history.initial_of(key));
  EXPECT_NE(history.initial_of(key), kAbsent);
  EXPECT_EQ(history.operations[1].op, HistoryOp::kAppend);
}

TEST(LoadEdn, TransactionsOfOneOperation) {
  const auto history = loaded(
      "{:process 0, :type :invoke, :f :txn, :value [[:append 8 1]]}\n"
      "{:process 0, :type :ok, :f :txn, :value [[:append 8 1]]}\n"
      "{:process 1, :type :invoke, :value [[:r 8 nil]]}\n"
      "{:process 1, :type :ok, :value [[:r 8 [1 22]]]}\n"
      "{:process 1, :type :invoke, :f :txn, :value [[:r 9 nil]]}\n"
      "{:process 1, :type :ok, :f :txn, :value [[:r 9 []]]}\n"
      "{:process 1, :type :invoke, :f :txn, :value [[:w 7 5]]}\n");
  ASSERT_EQ(history.operations.size(), 4u);
  EXPECT_EQ(history.texts[history.operations[0].value], "1,");
  EXPECT_EQ(history.texts[history.operations[1].value], "1,22,");
  EXPECT_EQ(history.operations[2].value, kAbsent);
  EXPECT_EQ(history.operations[3].op, HistoryOp::kPut);
  EXPECT_THAT(error_of("{:process 0, :type :invoke, :f :txn, :value [[:append 8 \"a,b\"]]}"),
              HasSubstr("may not contain a comma"));
}

TEST(LoadEdn, TransactionsOfSeveralOperations) {
  const auto wanted =
      ElementsAre("client 0 append 8 + 1, [event 1, event 2] in transaction 0",
                  "client 0 get 8 = 3,1, [event 1, event 2] in transaction 0",
                  "client 1 put 7 = 1 [event 3, event 4] in transaction 1 never ran",
                  "client 1 put 7 = 2 [event 3, event 4] in transaction 1 never ran",
                  "client 2 get 7 = absent [event 5, ?] in transaction 2 outcome unknown",
                  "client 2 put 7 = 3 [event 5, ?] in transaction 2 outcome unknown");
  EXPECT_THAT(described("{:process 0 :type :invoke :f :txn :value [[:append 8 1] [:r 8 nil]]}"
                        "{:process 0 :type :ok :f :txn :value [[:append 8 1] [:r 8 [3 1]]]}"
                        "{:process 1 :type :invoke :f :write :value [[:w 7 1] [:w 7 2]]}"
                        "{:process 1 :type :fail :f :write :error :conflict}"
                        "{:process 2 :type :invoke :f :txn :value [[:r 7 nil] [:w 7 3]]}"
                        "{:process 2 :type :info :f :txn :value [[:r 7 9] [:w 7 3]]}"
                        "{:process 3 :type :invoke :f :txn :value []}"
                        "{:process 3 :type :ok :f :txn :value []}"),
              wanted);
  EXPECT_THAT(described(R"([{"process":0,"type":"invoke","value":[["append",8,1],["r",8,null]]},
                            {"process":0,"type":"ok","value":[["append",8,1],["r",8,[3,1]]]},
                            {"process":1,"type":"invoke","value":[["w",7,1],["w",7,2]]},
                            {"process":1,"type":"fail","value":[["w",7,1],["w",7,2]]},
                            {"process":2,"type":"invoke","value":[["r",7,null],["w",7,3]]}])"),
              wanted);
}

TEST(LoadEdn, ACompletionMustMatchItsTransaction) {
  for (const std::string value : {"nil", "[[:append 8 1]]", "[[:append 8 2] [:r 8 nil]]",
                                  "[[:append 8 1] [:r 9 nil]]", "[[:r 8 nil] [:append 8 1]]"}) {
    EXPECT_EQ(error_of("{:process 0 :type :invoke :f :txn :value [[:append 8 1] [:r 8 nil]]}\n"
                       "{:process 0 :type :ok :f :txn :value " +
                       value + "}"),
              "h:2: the completion does not match the invocation");
  }
}

TEST(LoadEdn, AReadNeedsNoValueUntilItCompletes) {
  for (const std::string f : {"", ":f :txn ", ":f :read "}) {
    const auto invoke = "{:process 0 :type :invoke " + f + ":value [[:r 8] [:r 9]]}\n";
    const auto ok = invoke + "{:process 0 :type :ok " + f;
    EXPECT_THAT(described(ok + ":value [[:r 8 1] [:r 9 nil]]}"),
                ElementsAre(HasSubstr("get 8 = 1 "), HasSubstr("get 9 = absent ")));
    EXPECT_EQ(error_of(ok + ":value [[:r 8 1] [:r 9]]}"),
              R"(h:2: the completed read "[:r 9]" has no result)");
  }
  EXPECT_THAT(described(R"({"process":0,"type":"info","value":[["r",8],["w",8,1]]})"),
              ElementsAre(HasSubstr("get 8"), HasSubstr("put 8 = 1 ")));
  EXPECT_EQ(error_of("{:process 0 :type :invoke :f :txn :value [[:w 8]]}"),
            "h:1: an operation of a transaction is [f key value], not [:w 8]");
}

TEST(LoadEdn, SymbolicValuesVarsAndRegularExpressionsAreOneFormEach) {
  for (const std::string form : {"##Inf", "##-Inf", "##NaN", "#'db/open!", R"(#"\d+\"")"}) {
    EXPECT_THAT(described("{:a " + form + " :type :ok :f :write :value 1 :b " + form + "}"),
                ElementsAre(HasSubstr("put register = 1 ")))
        << form;
  }
  EXPECT_THAT(described("{:type :ok :f :write :value ##-Inf}"),
              ElementsAre(HasSubstr("put register = ##-Inf ")));
}

TEST(LoadEdn, ALostCompletionIsAnUnknownOutcome) {
  const auto history = loaded(
      "{:process 0, :type :invoke, :f :write, :value 1}\n"
      "{:process 0, :type :invoke, :f :write, :value 2}\n"
      "{:process 0, :type :ok, :f :write, :value 2}\n");
  ASSERT_EQ(history.operations.size(), 2u);
  EXPECT_EQ(history.operations[0].ended, Ended::kUnknown);
  EXPECT_EQ(history.operations[1].ended, Ended::kOk);
  EXPECT_THAT(history.warnings, ElementsAre(HasSubstr("one operation without a completion")));
}

TEST(LoadEdn, BadInputNamesFileAndLine) {
  const std::string good = "{:process 0, :type :invoke, :f :write, :value 1, :time 5}\n";
  const auto second = [&good](const std::string& line) { return error_of(good + line); };
  EXPECT_EQ(second("{:type :ok}"), "h:2: the field 'process' is missing");
  EXPECT_EQ(second("{:process 1}"), "h:2: the field 'type' is missing");
  EXPECT_EQ(second("{:process 1 :type :done}"), "h:2: unknown type :done");
  EXPECT_EQ(second("{:process 1 :type :invoke}"), "h:2: the field 'f' is missing");
  EXPECT_EQ(second("{:process 1 :type :invoke :f :acquire}"),
            "h:2: unknown operation :acquire; try --model mutex");
  EXPECT_EQ(second("{:process 1 :type :invoke :f :cas :value 3}"),
            "h:2: a cas has the value [old new], not 3");
  EXPECT_EQ(second("{:process 1 :type :ok :f :write :value 1}"),
            "h:2: process 1 completes an operation that it never invoked");
  EXPECT_EQ(second("{:process 0 :type :ok :f :write :value 1 :time 4}"),
            "h:2: it ends at 4 ns, before its start at 5 ns");
  EXPECT_EQ(second("{:process 0 :type :ok :f :write :value 1 :time 1e3}"),
            "h:2: the time must be a whole number of nanoseconds, not 1e3");
  EXPECT_EQ(second(":word"), "h:2: an event must be a map, not :word");
  EXPECT_EQ(second("[1 :ok]"), "h:2: an event is [process type f value], not [1 :ok]");
  EXPECT_EQ(second("{:process"), "h:2: '}' is missing for the form that begins here");
  EXPECT_EQ(second("{:process}"), "h:2: a map has a key without a value");
  EXPECT_EQ(second("}"), "h:2: unmatched '}'");
  EXPECT_EQ(second("\"abc"), "h:2: unterminated string");
  EXPECT_EQ(second("\"\\q\""), "h:2: a string has an unknown escape");
  EXPECT_EQ(second("\"\\u12\""), "h:2: a string has an invalid \\u escape");
  EXPECT_EQ(second("#_"), "h:2: nothing follows '#_'");
  EXPECT_EQ(second("#tag"), "h:2: nothing follows a tag");
  EXPECT_EQ(second(std::string(100, '[')), "h:2: collections are nested more than 64 deep");
  EXPECT_EQ(error_of("[" + good), "h:2: ']' is missing at the end");
  EXPECT_EQ(error_of("[" + good + "] 1"), "h:2: unexpected data after the history");
}

// --- logs and lists ------------------------------------------------------------------------------

TEST(LoadJepsenLog, LinesOfTheOldLogs) {
  EXPECT_THAT(described("INFO  jepsen.core - starting\n"
                        "INFO  jepsen.util - 3\t:invoke\t:write\t4\n"
                        "INFO  jepsen.util - :nemesis\t:info\t:start\tnil\n"
                        "INFO  jepsen.util - 1\t:invoke\t:cas\t[0 3]\r\n"
                        "INFO  jepsen.util - 3\t:ok\t:write\t4\n"
                        "INFO  jepsen.util - 1\t:info\t:cas\t:timed-out\n"),
              ElementsAre("client 3 put register = 4 [event 1, event 3]",
                          "client 1 cas register 0 to 3 [event 2, ?] outcome unknown"));
  EXPECT_EQ(error_of("\nINFO  jepsen.util - 3\t:ok\t:write\t4\n"),
            "h:2: process 3 completes an operation that it never invoked");
}

TEST(LoadJepsenLog, HoweverTheLoggerWritesItsName) {
  const auto wanted = ElementsAre("client 0 put register = 1 [event 1, event 2]",
                                  "client c1 get register = 1 [event 3, event 4]");
  const std::string events[] = {"0\t:invoke\t:write\t1", "0\t:ok\t:write\t1",
                                "c1\t:invoke\t:read\tnil", "c1\t:ok\t:read\t1"};
  for (const std::string before :
       {"2024-12-18 01:01:09,222{GMT}\tINFO\t[jepsen worker 0] jepsen.util: ",
        "INFO [2024-12-18 01:01:09,222] jepsen worker 0 - jepsen.util ", ""}) {
    std::string text = before.empty() ? "" : "INFO [main] jepsen.cli: Test options, {:a 1}\n";
    for (const auto& event : events) {
      text += before + event + "\n";
    }
    EXPECT_THAT(described(text), wanted) << text;
  }
  EXPECT_EQ(error_of(events[0] + "\nthe end\n"),
            "h:2: not an event: PROCESS :invoke|:ok|:fail|:info :F VALUE");
}

TEST(LoadJepsenLog, ListsOfEvents) {
  EXPECT_THAT(described("[70  :invoke :read nil]\n[:nemesis :info :start nil]\n"
                        "[70  :ok :read 3]\n[71 :invoke :write 1]\n[71 :fail :write 1 :no-conns]"),
              ElementsAre("client 70 get register = 3 [event 1, event 2]",
                          "client 71 put register = 1 [event 3, event 4] never ran"));
}

// --- JSON ----------------------------------------------------------------------------------------

TEST(LoadJepsenJson, ArraysAndLines) {
  const std::string a = R"({"process":9,"type":"invoke","f":"cas","value":[3,4],"index":0})";
  const std::string b = R"({"process":9,"type":"ok","f":"cas","value":[3,4]})";
  const std::string c = R"({"process":"nemesis","type":"info","f":"start","value":{"a":[]}})";
  const std::string d = R"({"process":1,"type":"invoke","f":"txn","value":[["append","k",2]]})";
  const auto wanted = ElementsAre("client 9 cas register 3 to 4 [event 1, event 2]",
                                  "client 1 append k + 2, [event 3, ?] outcome unknown");
  EXPECT_THAT(described(a + '\n' + b + '\n' + c + '\n' + d), wanted);
  EXPECT_THAT(described("[" + a + ',' + b + ",\n" + c + ", " + d + "]\n"), wanted);
  EXPECT_EQ(error_of("[" + a + ",\n" + b + ",\n" + b + "]"),
            "h:3: process 9 completes an operation that it never invoked");
  EXPECT_THAT(error_of("[" + a + ",\n{\"process\":x}]"), HasSubstr("h:2: not JSON"));
}

// --- CSV -----------------------------------------------------------------------------------------

TEST(LoadCsv, RequestsMeetTheirResponses) {
  const char* rows =
      "425,1,put,x,1460490712750,req,3\r\n"
      "425,2,get,x,1460490712751.5,req,\r\n"
      "425,1,get,x,1460490712752,req\r\n"  // a client with two open at once
      "425,1,get,x,1460490712753,resp,0\r\n"
      "425,1,put,x,1460490712754,resp,3\r\n"
      "425,1,delete,y,1460490712755,req,\r\n";
  EXPECT_THAT(described(rows), ElementsAre("client 1 put x = 3 [0 ms, 4 ms]",
                                           "client 2 get x = absent [1.500 ms, ?] outcome unknown",
                                           "client 1 get x = 0 [2 ms, 3 ms]",
                                           "client 1 delete y [5 ms, ?] outcome unknown"));
  const auto history = loaded(rows);
  EXPECT_EQ(history.operations[0].start_ns, 1460490712750 * 1'000'000);
  EXPECT_EQ(history.operations[2].line, 3u);
  EXPECT_THAT(history.warnings, ElementsAre(HasSubstr("client 1: one operation began")));
}

TEST(LoadCsv, OurOwnLogsKeepEveryByte) {
  const auto history = load_text(
      "9,0,put,a%20%22,1,req,%\n9,0,put,a%20%22,2,resp,%\n9,1,get,a%20%22,3,req,\n"
      "9,1,get,a%20%22,4,resp,\n9,1,get,b,5,req,\n9,1,get,b,6,resp,%3D1%FF\n",
      "output_log1.txt");
  ASSERT_TRUE(history);
  const auto& all = history->operations;
  EXPECT_EQ(history->texts[all[0].key], "a \"");
  EXPECT_EQ(history->texts[all[0].value], "");
  EXPECT_NE(all[0].value, kAbsent);
  EXPECT_EQ(all[1].value, kAbsent);
  EXPECT_EQ(history->texts[all[2].value], "=1\xff");
}

TEST(LoadCsv, OurOwnLogsHaveComparesAndCounters) {
  EXPECT_THAT(described("9,0,cas,x,1,req,2,\n9,0,cas,x,2,resp,2,\n9,1,cas,x,3,req,4,%\n"
                        "9,1,cas,x,4,resp,,\n9,1,cas,x,5,req,,2\n9,0,incr,n,5,req,3\n"
                        "9,0,incr,n,6,resp,7\n"),
              ElementsAre("client 0 cas x absent to 2 [1 ms, 2 ms]",
                          "client 1 cas x \"\" to 4 [3 ms, 4 ms] failed",
                          "client 1 cas x 2 to absent [5 ms, ?] outcome unknown",
                          "client 0 incr n by 3 = 7 [5 ms, 6 ms]"));
  EXPECT_EQ(error_of("1,0,incr,n,6,req,one\n1,0,incr,n,7,resp,1\n"),
            "h:1: an incr needs a whole number, not 'one'");
}

TEST(LoadCsv, AHeaderNamesColumnsInAnyOrder) {
  const auto wanted =
      ElementsAre("client a put x = 1 [0 ms, 4 ms]", "client b get x = 1 [5 ms, 7 ms]");
  EXPECT_THAT(described("Time;Value;Key;note;Client;Op;Kind\n0;1;x;;a;put;req\n4;;x;;a;put;resp\n"
                        "5;;x;late;b;get;req\n7;1;x;;b;get;resp\n"),
              wanted);
  EXPECT_THAT(described("sep=;\nkey;ms;kind;client;op;value\nx;0;req;a;Put;1\nx;4;RESP;a;put;\n"
                        "x;5;req;b;get;\nx;7;resp;b;get;1\n"),
              wanted);
  // A comma in a value that has no quotation marks moves what is behind it.
  EXPECT_EQ(error_of("key,ms,kind,client,op,value\nx,0,req,a,put,1,5\n"),
            "h:2: expected session,client,op,key,ms,req|resp,value");
  EXPECT_EQ(error_of("key,ms,kind,client,op\nx,0,req,a,put\n"),
            "h:2: no row has a value: its column is missing");
}

TEST(LoadCsv, HeadersAndSessions) {
  EXPECT_THAT(described("Client,Request,Key,Timestamp,Action,Value\n"
                        "1,put,\"a,\"\"b\",5,req,7\n1,put,\"a,\"\"b\",6,resp,7\n"),
              ElementsAre("client 1 put \"a,\\\"b\" = 7 [5 ms, 6 ms]"));
  EXPECT_THAT(loaded("1,0,get,x,5,req,\n2,0,get,x,5,req,\n").clients, ElementsAre("1/0", "2/0"));
}

TEST(LoadCsv, SpreadsheetsPutOtherSeparatorsAndEmptyCells) {
  const auto wanted =
      ElementsAre("client 0 put colour = 1 [0 ms, 4 ms]", "client 1 get colour = 1 [5 ms, 7 ms]");
  for (const char separator : {',', ';', '\t'}) {
    std::string text =
        "client,op,key,ms,kind,value,,\r\n0,put,colour,0,req,1,,\r\n0,put,colour,4,resp,,,\r\n"
        ",,,,,,,\r\n1,get,colour,5,req,,,\r\n1, get ,colour,7,resp,1,,\r\n";
    std::replace(text.begin(), text.end(), ',', separator);
    EXPECT_THAT(described(text), wanted);
  }
}

TEST(LoadCsv, QuotedCellsKeepTheirBytes) {
  const auto history = loaded(
      "0,put,x,1,req,\"a\r\nb,\"\"c\"\"\"\r\n0,put,x,2,resp,\r\n0,put,x,3,req,\"\"\"\"\n"
      "0,put,x,4,req, \" d \" \n");
  EXPECT_EQ(history.texts[history.operations[0].value], "a\r\nb,\"c\"");
  EXPECT_EQ(history.texts[history.operations[1].value], "\"");
  EXPECT_EQ(history.texts[history.operations[2].value], " d ");
  EXPECT_EQ(history.operations[1].line, 4u);
}

TEST(LoadCsv, CommentsAndATitleMayPrecedeTheHeader) {
  const auto history = loaded(
      "# exported today\n# by hand\nRun 7,,,,,\n\nkey,ms,kind,client,op,value\nx,0,req,a,put,1\n");
  ASSERT_EQ(history.operations.size(), 1u);
  EXPECT_EQ(history.operations[0].line, 6u);
}

TEST(LoadJsonLines, TheOperationMayBeInUpperCase) {
  EXPECT_THAT(described(R"({"client":0,"op":"PUT ","key":"x","value":1,"ok":null,"start_ns":0})"),
              ElementsAre("client 0 put x = 1 [0 ms, ?] outcome unknown"));
}

TEST(LoadCsv, SpacesAfterSeparatorsAreNoData) {
  const auto* text =
      "client, op, key, ms, kind, value\n0, append, x, 0, req, \"a, b\"\n0, append, x, 1, resp, \n"
      "1, get, x , 2, req,\n1, get, x, 3, resp, 1 \r\n";
  EXPECT_THAT(described(text), ElementsAre("client 0 append x + \"a, b\" [0 ms, 1 ms]",
                                           "client 1 get x = 1 [2 ms, 3 ms]"));
  EXPECT_THAT(loaded(text).warnings, ElementsAre());
}

TEST(LoadCsv, SpacesAroundValuesAloneGetAWarning) {
  const auto puts = loaded("0,put,x,0,req, 1\n");
  EXPECT_EQ(puts.texts[puts.operations[0].value], "1");
  EXPECT_THAT(puts.warnings, ElementsAre(HasSubstr("h:1: spaces around keys and values are ign")));
  const auto appends = loaded("0,append,x,0,req, 1\n");
  EXPECT_EQ(appends.texts[appends.operations[0].value], " 1");
  EXPECT_THAT(appends.warnings, ElementsAre(HasSubstr("are taken as part of them")));
}

TEST(LoadCsv, APointThatMaySeparateThousandsIsReported) {
  EXPECT_THAT(loaded("0;put;x;1.020;req;1\n0;put;x;1.030;resp;\n").warnings,
              ElementsAre(HasSubstr("the time '1.020' on line 1 is ambiguous")));
  EXPECT_THAT(error_of("0\tput\tx\t990\treq\t1\n0\tput\tx\t1.020\tresp\t\n"),
              HasSubstr("before its start on line 1: the time '1.020' on line 2 is ambiguous"));
  for (const auto* clear :
       {"0,put,x,1.020,req,1\n", "0;put;x;0.020;req;1\n", "0;put;x;1020.125;req;1\n",
        "0;put;x;1.020;req;1\n0;put;x;1.5;resp;\n", "0;put;x;1.020;req;1\n0;put;x;1000;resp;\n"}) {
    EXPECT_THAT(loaded(clear).warnings, ElementsAre()) << clear;
  }
}

TEST(LoadCsv, AnEmptyValueColumnIsReported) {
  const std::string gets = "1,get,x,2,req,\n1,get,x,3,resp,\n";
  EXPECT_THAT(error_of(gets + "0,put,x,0,req,\n0,put,x,1,resp,\n"),
              HasSubstr("h:3: the value column is empty in every put and append"));
  EXPECT_THAT(loaded(gets).warnings, ElementsAre(HasSubstr("the value column is empty")));
}

// A get's empty cell may mean either.
TEST(LoadCsv, TheEmptyTextAndNoValueAreOne) {
  EXPECT_THAT(
      described("0,put,x,0,req,\"\"\n0,put,x,1,resp,\n0,append,x,2,req,\n"
                "1,get,x,2,req,\n1,get,x,3,resp,\"\"\n"),
      ElementsAre("client 0 delete x [0 ms, 1 ms]", "client 1 get x = absent [2 ms, 3 ms]"));
}

TEST(LoadCsv, ACoarseClockMaySeeTheSameTwice) {
  EXPECT_EQ(loaded("1,0,get,x,5,req,\n1,0,get,x,5,resp,1\n1,0,get,x,5,req,\n1,0,get,x,5,resp,1\n")
                .operations.size(),
            2u);
}

TEST(LoadCsv, BadInputNamesFileAndLine) {
  const std::string good = "1,0,get,x,5,req,\n";
  EXPECT_EQ(error_of(good + "1,0,put,x,6,resp,1\n"),
            "h:2: a response without a request: client 0 has no open put of x with the value 1");
  EXPECT_EQ(error_of(good + "1,0,get,x,4,resp,1\n"),
            "h:2: it ends at 4 ms, before its start on line 1");
  EXPECT_EQ(error_of(good + "1,0,swap,x,6,req,1\n"), "h:2: unknown operation 'swap'");
  EXPECT_EQ(error_of(good + "1,0,get,x,soon,req,1\n"),
            "h:2: the time must be a number of milliseconds, not 'soon'");
  EXPECT_EQ(error_of(good + "1,0,get,x,99999999999999999,req,1\n"),
            "h:2: the time must be a number of milliseconds, not '99999999999999999'");
  EXPECT_EQ(error_of(good + "1,0,get,x,6\n"),
            "h:2: expected session,client,op,key,ms,req|resp,value");
  EXPECT_EQ(error_of(good + "1,0,get,x,6,resp,1,2\n"),
            "h:2: expected session,client,op,key,ms,req|resp,value");
  EXPECT_EQ(error_of(good + "1,0,get,\"x,6,resp,1\n"), "h:2: a quotation mark is missing");
  EXPECT_EQ(error_of("client,op,key,ms,kind\n0,put,x,0,req\n0,put,x,1,resp\n"),
            "h:2: no row has a value: its column is missing");
  EXPECT_EQ(error_of("Error: the recorder stopped, see its log\n"),
            "h:1: expected session,client,op,key,ms,req|resp,value");
}

}  // namespace
}  // namespace kvorum::check::jepsen_test
