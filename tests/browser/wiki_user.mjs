// A user of DokuWiki, with a browser of their own.
export async function wikiUser(browser, base) {
  const page = await browser.newPage({ locale: 'fr-FR', viewport: { width: 900, height: 640 } });
  page.setDefaultTimeout(60_000);
  return {
    page,
    async logIn(name) {
      await page.goto(`${base}/doku.php?id=essai&do=login`);
      await page.fill('[name=u]', name);
      await page.fill('[name=p]', 'secret');
      await page.click('#dw__login [type=submit]');
    },
    async write(text) {
      await page.goto(`${base}/doku.php?id=essai&do=edit`);
      await page.fill('#wiki__text', text);
    },
    save: () => page.click('#edbtn__save'),
  };
}
