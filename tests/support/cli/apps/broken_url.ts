import process from "node:process";

// Mimics a driver's error for an invalid URL.
throw new TypeError(`Invalid URL: '${process.env.DATABASE_URL}'`);
