// glide.mjs HOST PORT; defaults_test.go describes the output.
import { setTimeout } from "node:timers/promises";
import { GlideClient } from "@valkey/valkey-glide";

const addresses = [{ host: process.argv[2], port: Number(process.argv[3]) }];
for (let db; ; await setTimeout(20)) {
  try {
    db ??= await GlideClient.createClient({ addresses });
    const n = await db.incr("glide");
    const [read, missing] = await db.mget(["glide", "other slot"]);
    console.log(Number(read) >= n && missing === null ? `ok ${n}` : `wrong: ${read} and ${missing} after ${n}`);
  } catch (e) {
    console.log(`error ${e}`);
  }
}
