import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { languageOptions: { globals: globals.nodeBuiltin } },
  { files: ["**/*.js"], languageOptions: { sourceType: "commonjs", globals: globals.node } },
  {
    files: ["console/**/*.js"],
    languageOptions: { sourceType: "module", globals: globals.browser },
  },
  // The gate joins this file with the script that calls it.
  { files: ["console/placement.js"], languageOptions: { sourceType: "script" } },
];
