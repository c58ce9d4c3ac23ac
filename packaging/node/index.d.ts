export * from "./broker.cjs";
