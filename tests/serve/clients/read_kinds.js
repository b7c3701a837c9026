// Prints the table `kinds` as node-postgres gives it. The connection comes from libpq's variables.
const { Client } = require("pg");

async function main() {
  const client = new Client();
  await client.connect();
  for (const [text, values] of [
    ["SELECT * FROM kinds ORDER BY id"],
    ["SELECT * FROM kinds WHERE id = $1", [2]],
    ["SELECT count(*), sum(amount) FROM kinds WHERE id = ANY($1) AND words <> $2", [[1, 2, 3], "{a}"]],
    ["SELECT id FROM kinds WHERE instant < $1 AND flag = $2 AND amount > $3 ORDER BY id LIMIT $4", [new Date(2e12), true, -0.5, 2]],
    ["SELECT id FROM kinds WHERE raw = $1", [Buffer.from("abc")]],
  ]) {
    const { rows, fields } = await client.query(text, values);
    console.dir({ rows, types: fields.map((field) => field.dataTypeID) }, { depth: null });
  }
  await client.end();
}

main();
