// Finds out whether this browser reaches the S3 port, and tells the console by a cookie. See reach.py.
"use strict";

const findS3 = async () => {
  const { configured, mapped, cookie, mark } = document.getElementById("reach").dataset;
  const probe = async (origin) => {
    if (!origin) return {};
    const options = { credentials: "omit", signal: AbortSignal.timeout(5000) };
    return fetch(`${origin}/_mys3d/console-probe?cluster=${mark}`, options).then((answer) => answer.json()).catch(() => ({}));
  };
  const first = await probe(configured);
  const result = first.found ? (first.allowed ? "direct" : "reached") : (await probe(mapped)).found ? "mapped" : "none";
  const known = document.getElementById("reach").dataset;
  document.cookie = `${cookie}=${result}; max-age=${result === "direct" ? 86_400 : 600}; path=/; samesite=strict`;
  if (result === known.result) return;
  known.result = result;
  document.body.dispatchEvent(new Event("s3-found"));
};

// A direct way is checked on every page, because a tunnel may close. A failed search is not repeated for ten minutes.
if (["", "direct"].includes(document.getElementById("reach").dataset.result)) findS3();
