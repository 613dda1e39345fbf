// The texts in each language.

const TEXTS = {
  en: {
    title: "Notifications", unread: "Unread", all: "All", archived: "Archive", readAll: "Mark all as read",
    read: "Mark as read", unreadAgain: "Mark as unread", archive: "Move to archive", restore: "Restore from archive",
    close: "Close", more: "Show more", empty: "No notifications yet", allRead: "No unread notifications",
    emptyArchive: "The archive is empty", failed: "Could not load your notifications", retry: "Try again",
    notSaved: "Could not save the change", arrived: "New notification",
    unfold: "Read more", fold: "Show less",
  },
  de: {
    title: "Benachrichtigungen", unread: "Ungelesen", all: "Alle", archived: "Archiv",
    readAll: "Alle als gelesen markieren", read: "Als gelesen markieren", unreadAgain: "Als ungelesen markieren",
    archive: "Archivieren", restore: "Aus dem Archiv holen", close: "Schließen", more: "Mehr anzeigen",
    empty: "Noch keine Benachrichtigungen", allRead: "Keine ungelesenen Benachrichtigungen",
    emptyArchive: "Das Archiv ist leer", failed: "Die Benachrichtigungen konnten nicht geladen werden",
    retry: "Erneut versuchen", notSaved: "Die Änderung konnte nicht gespeichert werden",
    arrived: "Neue Benachrichtigung",
    unfold: "Weiterlesen", fold: "Weniger anzeigen",
  },
  es: {
    title: "Notificaciones", unread: "No leídas", all: "Todas", archived: "Archivo",
    readAll: "Marcar todo como leído", read: "Marcar como leída", unreadAgain: "Marcar como no leída",
    archive: "Archivar", restore: "Sacar del archivo", close: "Cerrar", more: "Mostrar más",
    empty: "Aún no hay notificaciones", allRead: "No hay notificaciones sin leer",
    emptyArchive: "El archivo está vacío", failed: "No se pudieron cargar las notificaciones",
    retry: "Reintentar", notSaved: "No se pudo guardar el cambio", arrived: "Nueva notificación",
    unfold: "Leer más", fold: "Mostrar menos",
  },
  fr: {
    title: "Notifications", unread: "Non lues", all: "Toutes", archived: "Archives",
    readAll: "Tout marquer comme lu", read: "Marquer comme lue", unreadAgain: "Marquer comme non lue",
    archive: "Archiver", restore: "Sortir des archives", close: "Fermer", more: "Afficher plus",
    empty: "Aucune notification pour l’instant", allRead: "Aucune notification non lue",
    emptyArchive: "Les archives sont vides", failed: "Impossible de charger les notifications",
    retry: "Réessayer", notSaved: "Impossible d’enregistrer la modification", arrived: "Nouvelle notification",
    unfold: "Lire la suite", fold: "Afficher moins",
  },
  pt: {
    title: "Notificações", unread: "Não lidas", all: "Todas", archived: "Arquivo",
    readAll: "Marcar tudo como lido", read: "Marcar como lida", unreadAgain: "Marcar como não lida",
    archive: "Arquivar", restore: "Retirar do arquivo", close: "Fechar", more: "Mostrar mais",
    empty: "Ainda não há notificações", allRead: "Não há notificações por ler",
    emptyArchive: "O arquivo está vazio", failed: "Não foi possível carregar as notificações",
    retry: "Tentar novamente", notSaved: "Não foi possível guardar a alteração", arrived: "Nova notificação",
    unfold: "Ler mais", fold: "Mostrar menos",
  },
  ar: {
    title: "الإشعارات", unread: "غير المقروءة", all: "الكل", archived: "الأرشيف",
    readAll: "تحديد الكل كمقروء", read: "تحديد كمقروء", unreadAgain: "تحديد كغير مقروء",
    archive: "نقل إلى الأرشيف", restore: "إخراج من الأرشيف", close: "إغلاق", more: "عرض المزيد",
    empty: "لا توجد إشعارات بعد", allRead: "لا توجد إشعارات غير مقروءة",
    emptyArchive: "الأرشيف فارغ", failed: "تعذّر تحميل الإشعارات",
    retry: "إعادة المحاولة", notSaved: "تعذّر حفظ التغيير", arrived: "إشعار جديد",
    unfold: "قراءة المزيد", fold: "عرض أقل",
  },
};

/** The texts for a language tag, with the page's `own` ones. Times are written in the language of the texts. */
export function languageOf(tag, own) {
  const short = tag.split("-")[0].toLowerCase();
  const [isKnown, given] = [Object.hasOwn(TEXTS, short), ownTextsIn(own)];
  const locale = (isKnown || Object.keys(given).length > 0) && isLocale(tag) ? tag : "en";
  return { texts: { ...TEXTS[isKnown ? short : "en"], ...given }, locale, isRtl: short === "ar" };
}

function ownTextsIn(own) {
  let entries = [];
  try {
    entries = Object.entries((typeof own === "string" ? JSON.parse(own || "{}") : own) ?? {});
  } catch (error) {
    console.warn(`The \`texts\` of the inbox are not valid JSON: ${error}`);
  }
  const unknown = entries.map(([name]) => name).filter((name) => !Object.hasOwn(TEXTS.en, name));
  if (unknown.length > 0) {
    console.warn(`The inbox has no text ${unknown.join(", ")}. Its \`texts\` are ${Object.keys(TEXTS.en).join(", ")}`);
  }
  const usable = entries.filter(([name, text]) => !unknown.includes(name) && text && typeof text === "string");
  return Object.fromEntries(usable);
}

function isLocale(tag) {
  try {
    return Intl.getCanonicalLocales(tag).length === 1;
  } catch {
    return false;
  }
}
